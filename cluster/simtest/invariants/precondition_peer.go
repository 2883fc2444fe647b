package invariants

import (
	"cmp"
	"fmt"

	"ordeal/cluster/internal/names"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/phrase"
)

var checkDestruction = newCheck("needed peer destroyed",
	"A peer is destroyed only if it was removed, or if its region was merged and no local peer must still absorb it.")

var checkHibernation = newCheck("busy peer hibernated",
	"A peer hibernates only if its log is applied, and no request, merge or membership change is in progress.")

var checkReadable = newCheck("read served by an unfit replica",
	"A replica serves a read only if it is a member, is not frozen, and has the requested version.")

// watchDestruction checks the destruction of all peers, even uninitialized and quarantined ones.
func (pc *preconditions) watchDestruction() {
	event.On(&pc.TombstoneWritten, func(e event.TombstoneWritten) {
		pc.countCheck(checkDestruction)
		s := pc.stores[e.Store]
		r := s.replicas[e.Region]
		delete(s.replicas, e.Region)
		delete(s.endpoints, e.Region)
		delete(s.corruptPeers, e.Region)
		l := getOrCreate(pc.lineages, e.Region)
		m := region.FindPeerByID(l.latest, e.Peer)
		switch {
		case m == nil || e.Peer <= pc.extentOf(e.Region, m).removed: // the peer was removed
		case l.merged == nil:
			pc.fail(checkDestruction,
				untimedEvent("the latest committed state of %s is %s", phrase.Region(e.Region), names.Region(l.latest)),
				pc.eventNow("%s destroyed peer %d, which is a member", phrase.Store(e.Store), e.Peer))
		case r != nil:
			s.droppedSources = append(s.droppedSources, r)
		}
	})
	// A source is destroyed just before its target changes, so check at the end of the turn.
	event.On(&pc.Load, func(e event.Load) {
		s := pc.stores[e.Store]
		if s == nil {
			return
		}
		for _, r := range s.droppedSources {
			pc.verify(checkDestruction, r, "destroyed the merged replica", r.objectToDroppedSource())
		}
		s.droppedSources = nil
	})
}

// objectToDroppedSource objects if a local replica has yet to absorb r, whose region was merged.
func (r *replica) objectToDroppedSource() string {
	target := r.lineage.merged.target
	local := r.store.replicas[target.GetId()]
	if local == nil || epochOf(local.region).Version > epochOf(target).Version {
		return ""
	}
	if region.FindPeerByID(target, local.self().GetId()) == nil {
		return "" // the local peer was removed before the merge
	}
	return fmt.Sprintf("its replica %s has yet to absorb the data", names.Describe(local.region))
}

// watchService checks the decisions that do not go through the log.
func (pc *preconditions) watchService() {
	event.On(&pc.LeaderTransferStarted, func(e event.LeaderTransferStarted) {
		if r := pc.replica(e.Store, e.Region); r != nil {
			pc.verify(checkTransfer, r, "started a leader transfer", pc.objectToTransfer(r, e.Peer))
		}
	})
	event.On(&pc.Hibernated, func(e event.Hibernation) {
		if r := pc.replica(e.Store, e.Region); r != nil {
			objection := cmp.Or(r.objectToService(), pc.objectToHibernation(r, e.Leader))
			if e.Pending > 0 {
				objection = "a client awaits its response"
			}
			pc.verify(checkHibernation, r, "let the peer hibernate", objection)
			r.hibernating = true
		}
	})
	event.On(&pc.Woke, func(e event.Hibernation) {
		if r := pc.replica(e.Store, e.Region); r != nil {
			r.hibernating = false
		}
	})
	event.On(&pc.ReadExecuted, func(e event.ReadExecuted) {
		r := pc.replica(e.Store, e.Region)
		if r == nil {
			pc.fail(checkReadable,
				untimedEvent("%s had no replica of %s in service", phrase.Store(e.Store), phrase.Region(e.Region)),
				pc.eventNow("the store served a read"))
			return
		}
		objection := r.objectToService()
		if version := wire.Context(e.Request).GetRegionEpoch().GetVersion(); version != epochOf(r.region).Version {
			objection = fmt.Sprintf("the request is for version %d of the key range, not %d",
				version, epochOf(r.region).Version)
		}
		pc.verify(checkReadable, r, "served a read", objection)
	})
}

// objectToHibernation returns the work for which r must stay awake, or "".
func (pc *preconditions) objectToHibernation(r *replica, leader bool) string {
	switch {
	case r.last > r.applied.index:
		return fmt.Sprintf("entry %d is not applied", r.last)
	case region.IsJoint(r.region):
		return "the region is in a joint configuration"
	case !leader:
		return ""
	case r.store.turn < r.proposingUntil:
		return "it has just proposed an entry"
	}
	return pc.objectToNewLeader(r)
}
