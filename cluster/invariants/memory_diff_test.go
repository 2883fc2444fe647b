package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestMemoryDiff(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"memory differs from disk state", checkMemoryMatchesDisk, func(v *Observer) {
			v.MemoryCompared.Publish(event.MemoryCompared{Store: 1, Diff: "members differ"})
		}},
		{"store keeps the data of a former region", checkLeftoverData, func(v *Observer) {
			v.MemoryCompared.Publish(event.MemoryCompared{Store: 1, Stray: "data of k"})
		}},
		{"memory matches disk", nil, func(v *Observer) { v.MemoryCompared.Publish(event.MemoryCompared{Store: 1, Diff: ""}) }},
	})
}
