package invariants

import (
	"testing"
)

func TestMisdirected(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "request for another region's key is executed",
			check: checkMisdirected,
			do:    func(v *Observer) { v.ReportMisdirected(1, 7, "for a key of region 8") },
		},
	})
}
