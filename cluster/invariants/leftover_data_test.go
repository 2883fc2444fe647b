package invariants

import (
	"testing"
)

func TestLeftoverData(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"store keeps the data of a former region", checkLeftoverData, func(v *Observer) { v.LeftoverData(1, "data of k") }},
	})
}
