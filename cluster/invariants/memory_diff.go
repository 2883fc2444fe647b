package invariants

import (
	"ordeal/internal/event"
)

var checkMemoryMatchesDisk = property("memory differs from the disk",
	"A node's state in memory is what it would load from its disk after a restart.")

func watchMemory(v *Observer) {
	v.MemoryCompared.On(func(e event.MemoryCompared) {
		v.countCheck(checkMemoryMatchesDisk)
		if e.Diff != "" {
			v.fail(checkMemoryMatchesDisk, earlier("store %d changed the state of region %d", e.Store, e.Region),
				v.eventNow("store %d: %s", e.Store, e.Diff))
		}
	})
}
