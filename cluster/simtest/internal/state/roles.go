package state

import (
	"ordeal/checker/report"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/world"
	"ordeal/world/sim"
)

// roleWatcher records the role that each replica believes it has, for the report.
type roleWatcher struct {
	log report.RoleLog
	now func() world.Time
}

// watchRoles starts to record the roles of the replicas that publish on a bus. Their keys are the
// boundaries of regions, which may be encoded.
func watchRoles(w *sim.World, bus *event.Bus) *report.RoleLog {
	rw := &roleWatcher{now: w.Now}
	event.On(&bus.Started, func(e event.Started) { rw.onRegion(e.Store, e.Region) })
	event.On(&bus.RegionChanged, func(e event.RegionChanged) { rw.onRegion(e.Store, e.Region) })
	event.On(&bus.Elected, rw.onElected)
	event.On(&bus.LeaderChanged, rw.onLeaderChanged)
	event.On(&bus.TombstoneWritten, func(e event.TombstoneWritten) { rw.log.End(w.Now(), e.Store, e.Region) })
	event.On(&bus.Quarantined, func(e event.Quarantined) { rw.log.End(w.Now(), e.Store, e.Region.GetId()) })
	w.OnPower(func(node world.NodeID, up bool, _ *world.Crash) {
		if !up {
			rw.log.EndNode(w.Now(), node)
		}
	})
	return &rw.log
}

// onRegion records the descriptor that a store has loaded or applied.
func (rw *roleWatcher) onRegion(store world.NodeID, r *metapb.Region) {
	role, _ := rw.log.Current(store, r.GetId())
	role.Region, role.Node = r.GetId(), store
	role.Keys = world.KeyRange{Start: string(r.GetStartKey()), End: string(r.GetEndKey())}
	role.Version = r.GetRegionEpoch().GetVersion()
	switch peer := region.FindPeer(r, uint64(store)); {
	case peer == nil:
		rw.log.End(rw.now(), store, r.GetId())
		return
	case peer.GetRole() == metapb.PeerRole_Learner:
		role.Kind, role.Term = report.Learning, 0
	case role.Kind != report.Leading:
		role.Kind = report.Following
	}
	rw.log.Set(rw.now(), role)
}

// onElected begins a leadership. The first leader of PD has not applied any list of members yet.
func (rw *roleWatcher) onElected(e event.Elected) {
	role, _ := rw.log.Current(e.Store, e.Region)
	role.Region, role.Node = e.Region, e.Store
	role.Kind, role.Term = report.Leading, e.Term
	rw.log.Set(rw.now(), role)
}

// onLeaderChanged ends the leadership of the replica, if it has led.
func (rw *roleWatcher) onLeaderChanged(e event.LeaderChanged) {
	if role, _ := rw.log.Current(e.Store, e.Region); role.Kind == report.Leading {
		role.Kind, role.Term = report.Following, 0
		rw.log.Set(rw.now(), role)
	}
}
