package invariants

import (
	"testing"
)

func TestMisdirected(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"request for another region's key is executed", checkMisdirected, func(v *Observer) { v.ReportMisdirected(1, 7, "for a key of region 8") }},
	})
}
