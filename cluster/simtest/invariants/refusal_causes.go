package invariants

import (
	"bytes"
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	clusterversion "ordeal/internal/kv/version"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// cause is a condition that may justify a refusal; see refusalRules.
type cause struct {
	// text is a clause that states the condition.
	text  string
	holds func(*refusal) bool
}

// and returns the cause that holds if both c and other do.
func (c cause) and(other cause) cause {
	return cause{c.text + ", and " + other.text, func(x *refusal) bool { return c.holds(x) && other.holds(x) }}
}

// andAny combines c with each of the others.
func (c cause) andAny(others ...cause) []cause { return xslices.Map(others, c.and) }

// ofReplica returns a cause that can hold only if the store has a replica of the requested region.
func ofReplica(text string, holds func(*refusal, *replica) bool) cause {
	return cause{text, func(x *refusal) bool { return x.addressee != nil && holds(x, x.addressee) }}
}

// The causes that lie in the request.
var (
	otherStore = cause{"the request is for another store", func(x *refusal) bool {
		return x.context.GetPeer().GetStoreId() != uint64(x.Store)
	}}
	// Such a read may have waited at a follower that leads by now.
	replicaRead = cause{"any replica may serve the read", func(x *refusal) bool { return x.context.GetReplicaRead() }}
	otherPeer   = ofReplica("the request is for another peer", func(x *refusal, r *replica) bool {
		return x.context.GetPeer().GetId() != r.peer
	})
	otherVersion = ofReplica("the request is for another version of the range", func(x *refusal, r *replica) bool {
		return x.context.GetRegionEpoch().GetVersion() != epochOf(r.region).Version
	})
	otherMembers = ofReplica("the request is for another membership", func(x *refusal, r *replica) bool {
		return x.context.GetRegionEpoch().GetConfVer() != epochOf(r.region).ConfVer
	})
	// The region's first key is no valid split key, and no valid end of a range.
	keyOutside = ofReplica("the key is outside the region", func(x *refusal, r *replica) bool {
		key := x.Error.GetKeyNotInRegion().GetKey()
		return !region.Contains(r.region, key) || bytes.Equal(key, r.region.GetStartKey())
	})
	otherTarget = cause{"the request names another epoch of the target", func(x *refusal) bool {
		local := x.mergeTarget()
		return local != nil && epochOf(local.region) != epochOf(x.Request.GetAdmin().GetMerge().GetTarget())
	}}
	currentTarget = cause{"the target is current", func(x *refusal) bool { return !otherTarget.holds(x) }}
	validChange   = ofReplica("the change is valid", func(x *refusal, r *replica) bool {
		return objectToInvalidChange(r.region, x.confChange()) == ""
	})
	losesVote = ofReplica("the leader would lose its vote", func(x *refusal, r *replica) bool {
		after := region.FindPeerByID(afterConfChange(r.region, x.confChange()), r.peer)
		return after == nil || after.GetRole() != metapb.PeerRole_Voter
	})
	addsEmptyVoter = ofReplica("a new voter would have no data", func(x *refusal, r *replica) bool {
		isNewVoter := func(m *metapb.Peer) bool { return region.IsVoter(m) && region.FindPeerByID(r.region, m.GetId()) == nil }
		return slices.ContainsFunc(afterConfChange(r.region, x.confChange()).GetPeers(), isNewVoter)
	})
	choosesTimestamp = cause{"the store must choose a commit timestamp", func(x *refusal) bool {
		prewrite := x.Request.GetTxn().GetPrewrite()
		return prewrite.GetUseAsyncCommit() || prewrite.GetTryOnePc()
	}}
	ingests = cause{"the request ingests an import", func(x *refusal) bool {
		return x.Request.GetAdmin().GetIngest() != nil
	}}
	rangeDeletionBeforeUpgrade = cause{"the cluster's version lacks range deletions", func(x *refusal) bool {
		return x.Request.GetTxn().GetDeleteRange() != nil && x.store.version < clusterversion.V5
	}}
)

// The causes that lie in the region.
var (
	noReplica = cause{"the store has no replica in service", func(x *refusal) bool {
		return x.addressee == nil || x.addressee.self() == nil || x.store.corruptPeers[x.context.GetRegionId()] != 0
	}}
	wasMerged = cause{"the region was merged", func(x *refusal) bool {
		return x.MergeTarget(x.context.GetRegionId()) != 0
	}}
	mergedAway         = wasMerged.and(cause{"the store has no replica", func(x *refusal) bool { return x.addressee == nil }})
	replacedBySnapshot = cause{"a snapshot has replaced the log", func(x *refusal) bool {
		return slices.Contains(x.store.thisTurn.snapshots, x.context.GetRegionId())
	}}
	// A replica publishes an election, or the loss of its leadership, only if it survives the turn.
	justRemoved = cause{"the replica or the target was removed in the same turn", func(x *refusal) bool {
		removed := x.store.thisTurn.removed
		target := x.Request.GetAdmin().GetMerge().GetTarget()
		return slices.Contains(removed, x.context.GetRegionId()) || slices.Contains(removed, target.GetId())
	}}
	leading    = ofReplica("the replica leads", (*refusal).leads)
	notLeading = cause{"the replica does not lead", func(x *refusal) bool { return !leading.holds(x) }}
	laterTerm  = ofReplica("a later term has begun", func(_ *refusal, r *replica) bool {
		return r.applied.term > r.firstTermLed
	})
	transferring = ofReplica("a leader transfer has begun", func(_ *refusal, r *replica) bool {
		return r.isTransferring
	})
	failedTransfer = ofReplica("the last transfer to that peer has failed", func(x *refusal, r *replica) bool {
		return r.transferee == x.Request.GetAdmin().GetTransferLeader().GetPeer().GetId()
	})
	frozen = ofReplica("the region is frozen for a merge", func(_ *refusal, r *replica) bool {
		return r.frozen() != nil
	})
	joint = ofReplica("the region is in a joint configuration", func(_ *refusal, r *replica) bool {
		return region.IsJoint(r.region)
	})
	splitting = ofReplica("the region has tried to split", func(x *refusal, r *replica) bool {
		return r.hasTriedToSplit || x.mayRepeatPDCall()
	})
	unappliedEntries = ofReplica("entries are not yet applied", func(x *refusal, r *replica) bool {
		return r.last > r.applied.index || r.store.turn < r.proposingUntil || r.applied.term != x.term(r)
	})
	uncertainFollower = ofReplica("a follower is not known to be current", func(_ *refusal, r *replica) bool {
		return r.hasUncertainFollower()
	})
	busyTarget = cause{"the target is frozen, or has such a follower", func(x *refusal) bool {
		target := x.mergeTarget()
		return target != nil && (target.frozen() != nil || (x.leads(target) && target.hasUncertainFollower()))
	}}
	lowDisk = ofReplica("its disk is low, or a replica has reported one", func(x *refusal, r *replica) bool {
		isReportedLow := func(m *metapb.Peer) bool { return x.store.lowDisks[world.NodeID(m.GetStoreId())] }
		return x.store.lowDisks[x.Store] || slices.ContainsFunc(r.region.GetPeers(), isReportedLow)
	})
	disturbed = cause{"a fault disturbs the store or a replica", func(x *refusal) bool {
		now := x.Health()
		isDisturbed := func(m *metapb.Peer) bool { return !now.IsHealthy(world.NodeID(m.GetStoreId())) }
		return !now.IsHealthy(x.Store) || (x.addressee != nil && slices.ContainsFunc(x.addressee.region.GetPeers(), isDisturbed))
	}}
)

// The causes that lie in the store.
var (
	otherRequests = cause{"the store has other requests", func(x *refusal) bool {
		return x.store.thisTurn.earlierRequests > 0 || x.store.thisTurn.count(world.EventRequest) > 1
	}}
	// A stall may begin and end within one turn.
	stalledDisk = cause{"the disk is stalled", func(x *refusal) bool {
		return x.store.isStalled || x.store.thisTurn.isStalled || x.store.thisTurn.count(world.EventSynced) > 0
	}}
	inRecovery = cause{"the store takes part in a recovery", func(x *refusal) bool {
		return x.store.removed || x.store.Attempt != 0 || x.kind() == recoveryRequest
	}}
	awaitsTimestamp = cause{"PD owes the store a timestamp", func(x *refusal) bool {
		return len(x.store.timestampCalls) > 0 || x.mayRepeatPDCall()
	}}
	calledPD = cause{"the request has needed PD", func(x *refusal) bool {
		return x.store.thisTurn.earlierRequests > 0 || x.mayRepeatPDCall()
	}}
	corruptBlock = cause{"a fault has corrupted the disk", func(x *refusal) bool {
		mayHit := x.View != nil && x.addressee != nil && x.View.MayReadCorruption(x.Store, x.addressee.region)
		return mayHit || len(x.store.corruptPeers) > 0
	}}
)

// mayRepeatPDCall reports whether the store may have yet to repeat a call to PD that has failed. It gets
// as many of its own ticks as an isolated leader.
func (x *refusal) mayRepeatPDCall() bool {
	failed := x.store.failedCallTick
	return failed != nil && x.store.ticks-*failed <= x.Limits.Isolated
}

// leads reports whether r was elected in its current term, and has not stepped down.
func (x *refusal) leads(r *replica) bool { return x.mayLead(r) && !r.hasSteppedDown }

// mergeTarget returns the store's replica of the region into which the request would merge, or nil.
func (x *refusal) mergeTarget() *replica {
	return x.store.replicas[x.Request.GetAdmin().GetMerge().GetTarget().GetId()]
}

// confChange returns the requested change of the membership.
func (x *refusal) confChange() *ordealpb.ChangePeerV2Request {
	if single := x.Request.GetAdmin().GetChangePeer(); single != nil {
		return &ordealpb.ChangePeerV2Request{Changes: []*ordealpb.ChangePeerRequest{single}}
	}
	return x.Request.GetAdmin().GetChangePeerV2()
}

// hasUncertainFollower reports whether some member has not acknowledged the whole log of the leader r,
// owes it a response, is slow to apply entries, or is quarantined.
func (r *replica) hasUncertainFollower() bool {
	isUncertain := func(m *metapb.Peer) bool {
		f := r.followers[m.GetId()]
		return m.GetId() != r.peer && (f == nil || !f.hasResponded || f.acknowledged < r.last || f.hasBacklog)
	}
	return len(r.quarantined) > 0 || slices.ContainsFunc(r.region.GetPeers(), isUncertain)
}

// turnRecord describes the current turn of a store.
type turnRecord struct {
	// earlierRequests counts the requests that were pending when the turn began.
	earlierRequests int
	// isStalled is set if the disk was stalled then.
	isStalled bool
	// snapshots lists the regions that have applied a snapshot.
	snapshots []uint64
	// removed lists the regions whose replicas have learned of their removal.
	removed []uint64
	// input is set when the turn ends.
	input []world.Event
}

// count returns the number of the turn's events of a kind, or 0 before the turn has ended.
func (t *turnRecord) count(kind world.EventKind) int {
	return xslices.Count(t.input, func(e world.Event) bool { return e.Kind == kind })
}
