package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/proto/region"
	"ordeal/world"
)

var checkIntact = property("replica quarantined on a healthy disk",
	"Only replicas with damaged data are taken out of service.")

var checkRepaired = property("disk damage not repaired",
	"A store notices damage to its disk, and replaces what it has lost.")

var checkQuarantine = property("quarantined replica in service",
	"A replica that was taken out of service stays out, restarts included.")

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
			v.fail(checkIntact, earlier("no fault had damaged the data of store %d in region %d", e.Store, id),
				v.eventNow("it quarantined its peer %d: %s", e.Peer, e.Why))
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
				earlier("store %d quarantined peer %d of region %d", e.Store, self, id),
				v.eventNow("it restarted, and serves with that peer again"))
		}
		p.quarantined = quarantineRecord{}
	})
}

// CheckRepaired checks that a store of a quiescent cluster has detected the corruption described by
// what and replaced the lost data. The unreadable argument lists the regions whose active peers on
// the store cannot read their data.
func (v *Observer) CheckRepaired(store world.NodeID, what string, unreadable []uint64) {
	v.countCheck(checkRepaired)
	if len(unreadable) > 0 {
		v.fail(checkRepaired,
			earlier("data on the disk of store %d were damaged: %s", store, what),
			v.eventNow("it still serves regions %d, whose data it can't read", unreadable))
	}
}
