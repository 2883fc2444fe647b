package invariants

import (
	"fmt"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/raft"
)

// A follower that has lost its leader, or cannot keep up with it, owes two things. Its store must fail
// the readiness probe, or a rolling restart would take the region's quorum away. The follower must also
// ask PD whether it is still a member, since nobody else may be able to tell it.

var checkLaggingFollower = newCheck("lagging follower is ignored",
	"A store is not ready while a voter lags or lacks a leader, and asks PD about a peer that has long lacked one.")

// readyLagElections is the number of election timeouts by which a follower may lag, while its store still
// counts as ready: five by design, and one for the interval of the check.
const readyLagElections = 6

// following describes how a replica keeps up with its leader. Its times are ticks.
type following struct {
	// isUnproven is true from the start of the store until the replica may have caught up.
	isUnproven bool
	// currentAt is the last time at which the replica may have lacked nothing.
	currentAt uint64
	// target is the earliest commit index of a leader that it has yet to apply, or 0.
	target uint64
	// lookedUpAt is the last time at which the store has asked PD about the region.
	lookedUpAt uint64
}

// markCurrent records that r may lack nothing now.
func (r *replica) markCurrent() {
	r.following = following{currentAt: r.store.ticks, lookedUpAt: r.following.lookedUpAt}
}

// watchFollowers checks the followers of each store once per election timeout.
func (pc *preconditions) watchFollowers() {
	event.On(&pc.Started, func(e event.Started) {
		pc.withReplica(e.Store, e.Region.GetId(), func(r *replica) { r.following.isUnproven = r.store.turn == 0 })
	})
	event.On(&pc.Elected, func(e event.Elected) { pc.withReplica(e.Store, e.Region, (*replica).markCurrent) })
	event.On(&pc.Hibernated, func(e event.Hibernation) { pc.withReplica(e.Store, e.Region, (*replica).markCurrent) })
	event.On(&pc.MessageAccepted, func(e event.PeerMessage) {
		pc.withReplica(e.Store, e.Envelope.GetRegionId(), func(r *replica) { r.observeLeader(e) })
	})
	event.On(&pc.PDRequestSent, func(e event.PDRequestSent) {
		pc.withReplica(e.Store, e.Lookup, func(r *replica) { r.following.lookedUpAt = r.store.ticks })
	})
	event.On(&pc.LeaderChanged, func(e event.LeaderChanged) {
		// The replica may have been the leader until now.
		if r := pc.replica(e.Store, e.Region); r != nil && r.leaderTerm != 0 {
			r.markCurrent()
		}
	})
	event.On(&pc.Ticked, func(e event.Ticked) {
		s := pc.stores[e.Store]
		if s.upkeep.paced > 0 {
			s.upkeep.pacedAt = s.ticks
		}
		if s.ticks%s.ElectionTicks == 0 && s.hasExactClock() && pc.View != nil {
			pc.checkFollowers(s)
		}
	})
}

// observeLeader records a Raft message for r, if it is from a leader.
func (r *replica) observeLeader(e event.PeerMessage) {
	msg, f := e.Raft.(*raft.Message), &r.following
	if kind := raft.KindOf(msg); kind != raft.KindHeartbeat && kind != raft.KindAppend && kind != raft.KindCommit {
		return
	}
	if f.target <= r.applied.index || e.Envelope.GetToPeer().GetRole() == metapb.PeerRole_Learner {
		r.markCurrent()
		f.target = max(e.Envelope.GetLeaderCommit(), msg.GetCommit())
	}
}

// checkFollowers checks the awake followers of s. A peer that waits for the pacer is not ticked, and so
// notices nothing.
func (pc *preconditions) checkFollowers(s *storeModel) {
	var lagging, forgotten *replica
	first := func(a, b *replica) *replica {
		if a != nil && a.region.GetId() < b.region.GetId() {
			return a
		}
		return b
	}
	//tidy:maporder the replicas with the lowest IDs are reported
	for _, r := range s.replicas {
		if r.leads() || r.hibernating || r.self() == nil {
			continue
		}
		f, since := &r.following, max(r.activeSince, r.changedTick, s.upkeep.pacedAt)
		if f.target != 0 && f.target <= r.applied.index {
			r.markCurrent()
		}
		if f.isUnproven || s.ticks-max(f.currentAt, since) > readyLagElections*s.ElectionTicks {
			lagging = first(lagging, r)
		}
		unasked := s.ticks - max(since, f.currentAt, r.lastMessage, f.lookedUpAt, s.upkeep.pdBlockedAt)
		if unasked > s.StaleCheckTicks+1 {
			forgotten = first(forgotten, r)
		}
	}
	pc.countCheck(checkLaggingFollower)
	if lagging != nil && pc.View.IsReady(s.Store) {
		pc.verify(checkLaggingFollower, lagging, "reports that it is ready",
			fmt.Sprintf("the peer has not been up to date for %d ticks", s.ticks-lagging.following.currentAt))
	}
	if forgotten != nil {
		pc.verify(checkLaggingFollower, forgotten, "has not asked PD about its peer",
			fmt.Sprintf("that peer has had no message for %d ticks", s.ticks-forgotten.lastMessage))
	}
}
