package invariants

import (
	"cmp"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	clusterversion "ordeal/internal/kv/version"
	"ordeal/raft"
	"ordeal/world"
)

// storeCauses is the part of a storeModel that only the causes of refusals need.
type storeCauses struct {
	// unexplained holds the refusals of this turn that have no cause so far.
	unexplained []refusal
	thisTurn    turnRecord
	// isStalled is set if the disk was stalled at the end of the latest turn.
	isStalled bool
	// version is the cluster version that the store has adopted since its start, or 0.
	version clusterversion.Version
	// timestampCalls holds the IDs of the requests for timestamps for which the store waits.
	timestampCalls map[uint64]bool
	// failedCallTick is the tick at which the store last gave up such a request or could not send any, or nil.
	failedCallTick *uint64
	// lowDisks holds the stores that were short of space when this one last measured itself, or heard from them.
	lowDisks map[world.NodeID]bool
}

// replicaCauses is the same for a replica.
type replicaCauses struct {
	// firstTermLed is the first term in which the replica was elected, or 0.
	firstTermLed uint64
	// hasSteppedDown is set if it has ceased to lead since its last election.
	hasSteppedDown bool
	// isTransferring is set from the start of a leader transfer until the next proposal or election.
	isTransferring bool
	// transferee is the target of the latest transfer, until the replica learns that it leads.
	transferee uint64
	// hasTriedToSplit is set once the replica has requested the IDs for a split.
	hasTriedToSplit bool
	// followers holds what the replica has heard as the leader, by peer ID.
	followers map[uint64]*followerRecord
}

// followerRecord is what a leader has heard from one follower.
type followerRecord struct {
	// acknowledged is the last index that the follower has acknowledged.
	acknowledged uint64
	// hasResponded is set if a message has arrived since the leader last sent one, woke, or changed the
	// region.
	hasResponded bool
	// hasBacklog is set if the follower has reported a backlog in or after its last acknowledgment.
	hasBacklog bool
}

// trackCauses maintains the record in which refusals have their causes.
func (pc *preconditions) trackCauses() {
	pc.trackStoreCauses()
	pc.trackLeadership()
	pc.trackFollowers()
}

// trackStoreCauses maintains the storeCauses.
func (pc *preconditions) trackStoreCauses() {
	event.On(&pc.DiskMeasured, func(e event.DiskMeasured) {
		if s := pc.stores[e.Store]; s != nil {
			// Until its next measurement, a store must assume that its writes use up some of the space.
			s.lowDisks[e.Store] = e.FreeBytes < 2*e.ReserveBytes
		}
	})
	event.On(&pc.MessageAccepted, func(e event.PeerMessage) {
		sender, isLow := world.NodeID(e.Envelope.GetFromPeer().GetStoreId()), e.Envelope.GetDisk() != ordealpb.DiskState_AMPLE
		if s := pc.stores[e.Store]; s != nil && isLow != s.lowDisks[sender] {
			s.lowDisks[sender] = isLow
		}
	})
	event.On(&pc.Load, func(e event.Load) {
		if s := pc.stores[e.Store]; s != nil {
			s.isStalled = e.DiskStalled
		}
	})
	event.On(&pc.VersionAdopted, func(e event.VersionAdopted) {
		if s := pc.stores[e.Store]; s != nil {
			s.version = e.New
		}
	})
	event.On(&pc.SnapshotApplied, func(e event.SnapshotApplied) {
		if s := pc.stores[e.Store]; s != nil {
			s.thisTurn.snapshots = append(s.thisTurn.snapshots, e.Region.GetId())
		}
	})
	event.On(&pc.PeerRemoved, func(e event.PeerRemoved) {
		if s := pc.stores[e.Store]; s != nil {
			s.thisTurn.removed = append(s.thisTurn.removed, e.Region)
		}
	})
	event.On(&pc.PDRequestSent, func(e event.PDRequestSent) {
		if e.Request.GetTso() != nil {
			pc.stores[e.Store].timestampCalls[e.ID] = true
		}
	})
	event.On(&pc.PDCallEnded, func(e event.PDCallEnded) {
		s := pc.stores[e.Store]
		if e.ID == 0 || (s.timestampCalls[e.ID] && e.Response.GetTso().GetTimestamp() == nil) {
			s.failedCallTick = new(s.ticks)
		}
		delete(s.timestampCalls, e.ID)
	})
}

// trackLeadership records the terms and the decisions of leaders.
func (pc *preconditions) trackLeadership() {
	event.On(&pc.Elected, func(e event.Elected) {
		if r := pc.replica(e.Store, e.Region); r != nil {
			r.hasSteppedDown, r.isTransferring = false, false
			r.followers = map[uint64]*followerRecord{}
			r.firstTermLed = cmp.Or(r.firstTermLed, e.Term)
		}
	})
	event.On(&pc.LeaderChanged, func(e event.LeaderChanged) {
		if r := pc.replica(e.Store, e.Region); r != nil {
			r.hasSteppedDown, r.followers = true, nil
			if e.Leader == r.transferee {
				r.transferee = 0
			}
		}
	})
	event.On(&pc.LeaderTransferStarted, func(e event.LeaderTransferStarted) {
		if r := pc.replica(e.Store, e.Region); r != nil {
			r.isTransferring, r.transferee = true, e.Peer
		}
	})
	event.On(&pc.EntryProposed, func(e event.EntryProposed) {
		if r := pc.replica(e.Store, e.Region); r != nil {
			r.isTransferring = false
		}
	})
	event.On(&pc.SplitIDsRequested, func(e event.SplitIDsRequested) {
		if r := pc.replica(e.Store, e.Region.GetId()); r != nil {
			r.hasTriedToSplit = true
		}
	})
}

// trackFollowers records the messages between leaders and their followers.
func (pc *preconditions) trackFollowers() {
	event.On(&pc.MessageAccepted, func(e event.PeerMessage) {
		if r := pc.replica(e.Store, e.Envelope.GetRegionId()); r != nil && r.followers != nil {
			f := getOrCreate(r.followers, e.Envelope.GetFromPeer().GetId())
			f.hasResponded = true
			msg := e.Raft.(*raft.Message)
			if raft.IsAppendAck(msg) && msg.GetTerm() == r.leaderTerm {
				f.acknowledged, f.hasBacklog = max(f.acknowledged, msg.GetIndex()), false
			}
			f.hasBacklog = f.hasBacklog || raft.ReportsBacklog(msg)
		}
	})
	event.On(&pc.MessageSent, func(e event.PeerMessage) {
		if r := pc.replica(e.Store, e.Envelope.GetRegionId()); r != nil {
			if f := r.followers[e.Envelope.GetToPeer().GetId()]; f != nil {
				f.hasResponded = false
			}
		}
	})
	event.On(&pc.Woke, func(e event.Hibernation) { pc.replica(e.Store, e.Region).forgetResponses() })
	event.On(&pc.RegionChanged, func(e event.RegionChanged) { pc.replica(e.Store, e.Region.GetId()).forgetResponses() })
}

// forgetResponses makes all followers of r count as silent. r may be nil.
func (r *replica) forgetResponses() {
	if r == nil {
		return
	}
	//tidy:maporder each follower changes alike
	for _, f := range r.followers {
		f.hasResponded = false
	}
}
