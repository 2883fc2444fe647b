package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestMemoryDiff(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"memory differs from disk state", checkMemoryMatchesDisk, func(v *Observer) {
			v.MemoryCompared.Publish(event.MemoryCompared{Store: 1, Region: 7, Diff: "members differ"})
		}},
		{"memory matches disk", nil, func(v *Observer) { v.MemoryCompared.Publish(event.MemoryCompared{Store: 1, Region: 0, Diff: ""}) }},
	})
}
