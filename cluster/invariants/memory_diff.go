package invariants

import (
	"ordeal/internal/event"
)

var checkMemoryMatchesDisk = newCheck("memory differs from disk",
	"A node's state in memory matches the state that it would load from disk after a restart.")

func watchMemory(v *Observer) {
	v.MemoryCompared.On(func(e event.MemoryCompared) {
		v.countCheck(checkMemoryMatchesDisk)
		if e.Diff != "" {
			v.fail(checkMemoryMatchesDisk, untimedEvent("store %d changed the state of region %d", e.Store, e.Region),
				v.eventNow("store %d: %s", e.Store, e.Diff))
		}
	})
}
