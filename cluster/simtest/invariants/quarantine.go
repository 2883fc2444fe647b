package invariants

import (
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/world"
)

var checkIntact = newCheck("replica quarantined on a healthy disk",
	"Only replicas with corrupt data are quarantined.")

var checkRepaired = newCheck("disk corruption not repaired",
	"A store detects disk corruption and replaces the lost data.")

func init() { register(watchQuarantines) }

// watchQuarantines checks that a store quarantines a replica only if a fault has corrupted a block
// in the replica's range. Otherwise a quarantine would hide a bug by replacing its traces.
func watchQuarantines(ob *Observer) {
	event.On(&ob.Quarantined, func(e event.Quarantined) {
		id := e.Region.GetId()
		ob.countCheck(checkIntact)
		if ob.View != nil && !ob.View.MayReadCorruption(e.Store, e.Region) {
			ob.fail(checkIntact,
				untimedEvent("no fault had corrupted the data of %s in %s", phrase.Store(e.Store), phrase.Region(id)),
				ob.eventNow("the store quarantined its peer %d: %s", e.Peer, e.Reason))
		}
	})
}

// CheckRepaired checks that a store in a quiescent cluster has detected a corruption and replaced
// the lost data. corruption describes the damage, and unreadable lists the regions whose active
// peers on the store cannot read their data.
func (ob *Observer) CheckRepaired(store world.NodeID, corruption string, unreadable []uint64) {
	ob.countCheck(checkRepaired)
	if len(unreadable) > 0 {
		ob.fail(checkRepaired,
			untimedEvent("the disk of %s was corrupted: %s", phrase.Store(store), corruption),
			ob.eventNow("the store still serves regions %d, whose data it cannot read", unreadable))
	}
}
