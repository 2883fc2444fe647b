package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestMemoryDiff(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"a memory differs from its disk", checkMemoryMatchesDisk, func(v *Observer) {
			v.MemoryCompared.Tell(event.MemoryCompared{Store: 1, Region: 7, Diff: "its members are others"})
		}},
		{"a memory is what its disk has", nil, func(v *Observer) { v.MemoryCompared.Tell(event.MemoryCompared{Store: 1, Region: 0, Diff: ""}) }},
	})
}
