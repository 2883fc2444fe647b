package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/proto/region"
	"ordeal/world"
)

var checkIntact = newCheck("replica quarantined on a healthy disk",
	"Only replicas with corrupt data are quarantined.")

var checkRepaired = newCheck("disk corruption not repaired",
	"A store detects disk corruption and replaces the lost data.")

var checkQuarantine = newCheck("quarantined replica in service",
	"A quarantined replica stays out of service, even across restarts.")

// quarantineRecord identifies a quarantined peer and the engine commit that recorded the
// quarantine.
type quarantineRecord struct {
	peer, commit uint64
}

func watchQuarantines(v *Observer) {
	v.Quarantined.On(func(e event.Quarantined) {
		id := e.Region.GetId()
		v.countCheck(checkIntact)
		if v.View != nil && !v.View.MayReadCorruption(e.Store, e.Region) {
			v.fail(checkIntact, untimedEvent("no fault had corrupted the data of store %d in region %d", e.Store, id),
				v.eventNow("the store quarantined its peer %d: %s", e.Peer, e.Reason))
		}
		if v.commits != nil {
			made, _ := v.commits(e.Store)
			v.peer(e.Store, id).quarantined = quarantineRecord{peer: e.Peer, commit: made}
		}
	})
	// A crash may undo a quarantine that was not yet durable.
	v.Started.On(func(e event.Started) {
		id, self := e.Region.GetId(), region.FindPeer(e.Region, uint64(e.Store)).GetId()
		p := v.peer(e.Store, id)
		if v.commits == nil || self == 0 || p.quarantined.peer != self {
			return
		}
		v.countCheck(checkQuarantine)
		if made, _ := v.commits(e.Store); p.quarantined.commit <= made {
			v.fail(checkQuarantine,
				untimedEvent("store %d quarantined peer %d of region %d", e.Store, self, id),
				v.eventNow("the store restarted and put the peer back in service"))
		}
		p.quarantined = quarantineRecord{}
	})
}

// CheckRepaired checks that a store in a quiescent cluster has detected a corruption and replaced
// the lost data. The second argument describes the corruption. The last argument lists the regions
// whose active peers on the store cannot read their data.
func (ob *Observer) CheckRepaired(store world.NodeID, what string, unreadable []uint64) {
	ob.countCheck(checkRepaired)
	if len(unreadable) > 0 {
		ob.fail(checkRepaired,
			untimedEvent("the disk of store %d was corrupted: %s", store, what),
			ob.eventNow("the store still serves regions %d, whose data it cannot read", unreadable))
	}
}
