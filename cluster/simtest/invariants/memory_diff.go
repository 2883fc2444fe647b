package invariants

import (
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
)

var checkMemoryMatchesDisk = newCheck("memory differs from disk",
	"A node's state in memory matches the state that it would load from disk after a restart.")

var checkLeftoverData = newCheck("leftover data on a store",
	"Every key on a node's disk belongs to something that the node would load after a restart.").markSecondary()

func init() { register(watchMemory) }

// watchMemory reports the results of the comparisons between a node's memory and its disk. If the
// two differ, stray keys are not reported as well.
func watchMemory(ob *Observer) {
	event.On(&ob.MemoryCompared, func(e event.MemoryCompared) {
		ob.countCheck(checkMemoryMatchesDisk)
		ob.countCheck(checkLeftoverData)
		if e.Diff != "" {
			ob.fail(checkMemoryMatchesDisk, ob.eventNow("%s: %s", phrase.Store(e.Store), e.Diff))
		} else if e.Stray != "" {
			ob.fail(checkLeftoverData, ob.eventNow("nothing on %s owns %s", phrase.Store(e.Store), e.Stray))
		}
	})
}
