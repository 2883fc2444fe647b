package invariants

import (
	"ordeal/internal/phrase"
	"ordeal/world"
)

var checkWrongDisk = newCheck("store runs on a wrong disk",
	"A store refuses another store's disk, and an older copy of its own once a packet reveals later writes.")

// CheckWrongDisk checks that a store has refused a copy of the disk of owner, which may be the same
// store.
func (ob *Observer) CheckWrongDisk(store, owner world.NodeID, refused bool) {
	ob.countCheck(checkWrongDisk)
	if !refused {
		ob.fail(checkWrongDisk,
			untimedEvent("the disk of %s was copied", phrase.Store(owner)),
			ob.eventNow("%s ran on that copy, which lacks writes that it has acknowledged", phrase.Store(store)))
	}
}
