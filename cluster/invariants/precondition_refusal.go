package invariants

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
)

// A client retries after any region error, so a false one only costs time.

var checkRefusal = newCheck("request refused without cause",
	"A region error states the truth, a read times out neither early nor late, and a leader delays a transfer "+
		"or a membership change only for a reason.")

const (
	// transferBackoffMax is the number of election timeouts after the start of a failed transfer for which a
	// leader may refuse another to the same peer. If the leader is elected again, it may wait as long again.
	transferBackoffMax = 10
	// readElectionsMax is the number of election timeouts that a read may wait: four for its index, one for
	// the entries, and one for a turn.
	readElectionsMax = 6
)

// watchRefusals checks the region errors of all requests, and the timeouts of reads.
func (pc *preconditions) watchRefusals() {
	event.On(&pc.RequestFailed, func(e event.RequestFailed) {
		delete(pc.stores[e.Store].reads, e.Request)
		if r := pc.replica(e.Store, wire.Context(e.Request).GetRegionId()); r != nil {
			pc.verify(checkRefusal, r, "refused a request", pc.objectToRefusal(r, e))
		}
	})
	event.On(&pc.RequestStarted, func(e event.RequestStarted) {
		if s := pc.stores[e.Store]; e.Read {
			s.reads[e.Request] = s.ticks
		}
	})
	event.On(&pc.ReadExecuted, func(e event.ReadExecuted) { delete(pc.stores[e.Store].reads, e.Request) })
	event.On(&pc.Ticked, func(e event.Ticked) {
		if s := pc.stores[e.Store]; s.ticks%s.ElectionTicks == 0 && s.longestRead() > readElectionsMax*s.ElectionTicks {
			pc.verifyStore(checkRefusal, s, "let a read wait", fmt.Sprintf("it began %d ticks ago", s.longestRead()))
		}
	})
	event.On(&pc.TimedOut, func(e event.TimedOut) {
		// A read shares the timeout of earlier ones, which a deposed leader may have dropped since.
		r := pc.replica(e.Store, e.Region)
		if r != nil && e.Timeout == event.TimeoutRead && r.deposedTerm == 0 && !r.store.hasResumed {
			waited := r.store.longestRead()
			pc.verify(checkRefusal, r, "let a read time out",
				unless(waited >= r.store.ElectionTicks, fmt.Sprintf("none has waited for more than %d ticks", waited)))
		}
	})
}

// longestRead returns the age of the store's oldest pending read in ticks, or 0.
func (s *storeModel) longestRead() uint64 {
	if len(s.reads) == 0 {
		return 0
	}
	return s.ticks - slices.Sorted(maps.Values(s.reads))[0]
}

// objectToRefusal returns the reason that the error with which r responds is false, or "".
func (pc *preconditions) objectToRefusal(r *replica, e event.RequestFailed) string {
	ctx, busy := wire.Context(e.Request), e.Error.GetServerIsBusy()
	switch err := e.Error; {
	case err.GetNotLeader() != nil:
		return r.objectToRedirection(e)
	case err.GetEpochNotMatch() != nil:
		return r.objectToEpochError(e)
	case err.GetProposalInMergingMode() != nil:
		return unless(r.frozen() != nil, "the region is not frozen")
	case err.GetMismatchPeerId() != nil:
		return unless(ctx.GetPeer().GetId() != r.peer, "the request is for its peer")
	case busy != nil && busy.GetBackoffMs() == 0 && pc.isReadyFor(r, e.Request.GetAdmin()):
		r.demandStepDown("responded that it is busy, although the peers on which the request depends were up to date")
	}
	return ""
}

// demandStepDown notes a refusal that is right only if the Raft group of the leader r has stepped down in
// the current turn. The store notices that later, although the group has already forgotten its followers.
func (r *replica) demandStepDown(cause string) {
	term := r.leaderTerm
	r.store.demand(checkRefusal, r.region.GetId(), cause, func() string {
		return unless(r.deposedTerm >= term || !r.isCurrent(), "it still leads")
	})
}

// isReadyFor reports whether admin is a transfer or a membership change that r has no reason to delay.
func (pc *preconditions) isReadyFor(r *replica, admin *ordealpb.AdminRequest) bool {
	if transfer := admin.GetTransferLeader(); transfer != nil {
		return pc.isReadyForTransfer(r, transfer.GetPeer().GetId())
	}
	change := admin.GetChangePeerV2()
	if one := admin.GetChangePeer(); one != nil {
		change = &ordealpb.ChangePeerV2Request{Changes: []*ordealpb.ChangePeerRequest{one}}
	}
	return change != nil && !r.store.current.dropped && pc.isReadyForChange(r, change)
}

// objectToRedirection returns the reason that r must not respond with the given NotLeader error, or "".
func (r *replica) objectToRedirection(e event.RequestFailed) string {
	hint := e.Error.GetNotLeader().GetLeader().GetId()
	switch {
	case e.Read && wire.Context(e.Request).GetReplicaRead() && e.Request.GetTxn() == nil:
		return "any replica can serve the read"
	case r.leads():
		r.demandStepDown("responded that it is not the leader")
	case region.FindPeerByID(r.region, r.follows) != nil && hint != r.follows:
		return fmt.Sprintf("the leader in its error is peer %d, want %d", hint, r.follows)
	}
	return ""
}

// objectToEpochError returns the reason that r must not respond with the given EpochNotMatch error, or "".
func (r *replica) objectToEpochError(e event.RequestFailed) string {
	admin := e.Request.GetAdmin()
	if admin.GetMerge() != nil {
		return "" // the error may concern the target
	}
	current := e.Error.GetEpochNotMatch().GetCurrentRegions()
	if !slices.ContainsFunc(current, func(desc *metapb.Region) bool { return proto.Equal(desc, r.region) }) {
		return "its error lacks the current descriptor"
	}
	requested, epoch := wire.Context(e.Request).GetRegionEpoch(), epochOf(r.region)
	needsMembers := admin.GetSplit() != nil || admin.GetChangePeer() != nil || admin.GetChangePeerV2() != nil
	needsRange := admin == nil || admin.GetSplit() != nil || admin.GetCollectGarbage() != nil
	isStale := (needsMembers && requested.GetConfVer() != epoch.ConfVer) ||
		(needsRange && requested.GetVersion() != epoch.Version)
	return unless(isStale, "the parts of the epoch on which the request depends are current")
}

// isUpToDate reports whether the leader r certainly knows that the member m is responsive and has the
// whole log.
func (pc *preconditions) isUpToDate(r *replica, m *metapb.Peer) bool {
	c, s := getOrCreate(r.contacts, m.GetId()), r.store
	isRecent := c.raftTick > max(r.activeSince, r.changedTick) && s.ticks-c.raftTick <= s.ElectionTicks/2
	isResponsive := isRecent && !c.quarantined && !r.hibernating && !s.hasResumed
	return m.GetId() == r.peer || (isResponsive && pc.knowsLogOf(r, m, r.last))
}

// isReadyForChange reports whether r leads and has no reason, outside its Raft group, to delay a change.
func (pc *preconditions) isReadyForChange(r *replica, c *ordealpb.ChangePeerV2Request) bool {
	if !r.leads() || r.objectToService() != "" || objectToInvalidChange(r.region, c) != "" {
		return false
	}
	next := afterConfChange(r.region, c)
	isUpToDate := func(m *metapb.Peer) bool { return pc.isUpToDate(r, m) }
	staysVoter := func(m *metapb.Peer) bool { return m.GetId() == r.peer && region.IsVoter(m) }
	isLate := func(one *ordealpb.ChangePeerRequest) bool {
		m := region.FindPeerByID(r.region, one.GetPeer().GetId())
		return m != nil && one.GetChangeType() == pdpb.ConfChangeType_AddNode && !isUpToDate(m)
	}
	return slices.ContainsFunc(next.GetPeers(), staysVoter) && !slices.ContainsFunc(c.GetChanges(), isLate) &&
		hasQuorum(next, isUpToDate)
}

// isReadyForTransfer reports whether the leader r has no reason to delay a transfer to a peer.
func (pc *preconditions) isReadyForTransfer(r *replica, to uint64) bool {
	backoff := transferBackoffMax * r.store.ElectionTicks
	if r.transfer.term != r.leaderTerm {
		backoff *= 2
	}
	hasFailed := r.transfer.to == to && r.store.ticks-r.transfer.tick < backoff
	mayBeChanging := r.confChange.index > r.applied.index || r.store.turn < r.proposingUntil
	isUpToDate := func(m *metapb.Peer) bool { return pc.isUpToDate(r, m) }
	m := region.FindPeerByID(r.region, to)
	return !hasFailed && !mayBeChanging && pc.objectToNewLeader(r) == "" && m != nil && isUpToDate(m) &&
		hasQuorum(r.region, isUpToDate)
}
