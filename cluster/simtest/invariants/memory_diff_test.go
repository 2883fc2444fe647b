package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

func TestMemoryDiff(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "memory differs from disk state",
			check: checkMemoryMatchesDisk,
			do: func(v *Observer) {
				event.Publish(&v.MemoryCompared, event.MemoryCompared{Store: 1, Diff: "members differ"})
			},
		},
		{
			name:  "store keeps the data of a former region",
			check: checkLeftoverData,
			do: func(v *Observer) {
				event.Publish(&v.MemoryCompared, event.MemoryCompared{Store: 1, Stray: "data of k"})
			},
		},
		{
			name:  "memory matches disk",
			check: nil,
			do:    func(v *Observer) { event.Publish(&v.MemoryCompared, event.MemoryCompared{Store: 1, Diff: ""}) },
		},
	})
}
