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
			do:    func(v *Observer) { v.CheckMisdirected(1, 7, "for a key of region 8", true /* executed */) },
		},
		{
			name: "request for another region's key is rejected",
			do:   func(v *Observer) { v.CheckMisdirected(1, 7, "for a key of region 8", false /* executed */) },
		},
	})
}
