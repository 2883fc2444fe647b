package invariants

import (
	"slices"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/raft"
)

var checkRemovalIsPrompt = newCheck("removal not passed on at once",
	"A store notifies a removed peer that needs it, destroys its own peer once it learns of the removal, and "+
		"removes a quarantined peer on request.")

// watchRemovalDemands notes the demands of the messages that concern the removal of a peer.
func (pc *preconditions) watchRemovalDemands() {
	event.On(&pc.MessageReceived, func(e event.MessageReceived) {
		m, ok := e.Message.(*ordealpb.RaftMessage)
		if !ok || m.GetToPeer().GetStoreId() != uint64(e.Store) {
			return
		}
		s := pc.stores[e.Store]
		if r := s.replicas[m.GetRegionId()]; r != nil {
			pc.demandReaction(r, m)
		} else if s.absorbed[m.GetRegionId()] && (requestsVote(m) || m.GetExtra().GetQuarantined() != nil) {
			s.demandAnswer(m.GetRegionId(), m.GetFromPeer(), "received a request for a region that it has merged")
		}
	})
	event.On(&pc.RegionLookedUp, func(e event.RegionLookedUp) {
		r, desc := pc.replica(e.Store, e.Region), e.Response.GetGetRegionById().GetRegion()
		if r != nil && desc != nil && epochOf(desc).ConfVer >= epochOf(r.region).ConfVer &&
			region.FindPeer(desc, uint64(e.Store)) == nil {
			r.demandDestruction(checkRemovalIsPrompt, "learned from PD that its peer was removed")
		}
	})
}

// requestsVote reports whether m holds a request for a vote or a pre-vote.
func requestsVote(m *ordealpb.RaftMessage) bool {
	msg, err := raft.DecodeMessage(m.GetMessage())
	return err == nil && raft.KindOf(msg) == raft.KindVote
}

// demandReaction notes the demand, if any, of a message for r's region.
func (pc *preconditions) demandReaction(r *replica, m *ordealpb.RaftMessage) {
	from, to := m.GetFromPeer(), m.GetToPeer().GetId()
	isMember := region.FindPeerByID(r.region, from.GetId()) != nil
	isAhead := m.GetRegionEpoch().GetConfVer() > epochOf(r.region).ConfVer
	isQuarantined := m.GetExtra().GetQuarantined() != nil && r.self() != nil
	switch {
	case m.GetIsTombstone():
		if to == r.peer && (isAhead || r.self() == nil) {
			r.demandDestruction(checkRemovalIsPrompt, "was notified that its peer was removed")
		}
	case isQuarantined && isMember:
		pc.demandRemoval(r, from)
	case isQuarantined && !isAhead:
		r.demandNotice(from, "received a request of a quarantined peer that was removed")
	case m.GetExtra() != nil || r.peer == 0 || to < r.peer:
	case to > r.peer:
		r.demandDestruction(checkRemovalIsPrompt, "received a message for the successor of its peer")
	case !isMember && !isAhead && requestsVote(m):
		r.demandNotice(from, "received a vote request of a removed peer")
	case !isMember:
		// The sender may have been added in an entry that r lacks, or be a leader that has just been removed.
		tick := r.store.ticks
		r.store.demand(checkMessage, r.region.GetId(), "received a message of a peer that may be a member", func() string {
			return unless(getOrCreate(r.contacts, from.GetId()).raftTick >= tick, "it has not accepted the message")
		})
	}
}

// demandDestruction demands that r is destroyed in the current turn.
func (r *replica) demandDestruction(c *check, cause string) {
	r.store.demand(c, r.region.GetId(), cause, func() string { return unless(!r.isCurrent(), "the peer still exists") })
}

// demandNotice demands that r notifies a peer of its removal in the current turn.
func (r *replica) demandNotice(removed *metapb.Peer, cause string) {
	isNotice := func(m *ordealpb.RaftMessage) bool { return m.GetToPeer().GetId() == removed.GetId() }
	r.store.demand(checkRemovalIsPrompt, r.region.GetId(), cause, func() string {
		return unless(slices.ContainsFunc(r.store.current.notices, isNotice), "it has not notified that peer")
	})
}

// demandRemoval demands that r proposes to remove a quarantined member, if it leads and need not wait.
func (pc *preconditions) demandRemoval(r *replica, quarantined *metapb.Peer) {
	change := &ordealpb.ChangePeerRequest{ChangeType: pdpb.ConfChangeType_RemoveNode, Peer: quarantined}
	if !pc.isReadyForChange(r, &ordealpb.ChangePeerV2Request{Changes: []*ordealpb.ChangePeerRequest{change}}) {
		return
	}
	before := r.confChange
	r.store.demand(checkRemovalIsPrompt, r.region.GetId(), "received a request of a quarantined peer", func() string {
		isExcused := r.store.current.dropped || !r.leads() || !r.isCurrent()
		return unless(isExcused || r.confChange != before, "the leader has not proposed to remove that peer")
	})
}
