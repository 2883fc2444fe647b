package apiclient

import (
	"bytes"
	"slices"
	"time"

	"ordeal/cluster/simtest/internal/apimodel"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/pd/schedule"
)

// The limits of PD's API. They repeat those in package pd, so that a change there is noticed.
const (
	// idCountMax is the maximum number of IDs per request.
	idCountMax = 10_000
	// timestampCountMax is the maximum number of timestamps per request.
	timestampCountMax = 1 << 16
	// pauseMillisMax is the longest pause of a scheduler.
	pauseMillisMax = uint64(time.Hour / time.Millisecond)
	// tolerancePercentMax is the highest tolerance for imbalance.
	tolerancePercentMax = 100
	// locationLabelsMax is the maximum number of location labels.
	locationLabelsMax = 8
	// schedulersMax is the maximum number of enabled checkers and schedulers.
	schedulersMax = 256
)

// validity is the model's verdict on a generated request. It rests only on facts that faults and
// other clients cannot change.
type validity int

const (
	// undecided means that the outcome depends on state that the model does not know.
	undecided validity = iota
	// valid means that a leader must accept the request, unless it does not know the region.
	valid
	// invalid means that a leader must reject the request.
	invalid
	// forbidden means that the request must not be sent. If PD accepted it, its view would be
	// corrupted, or the cluster would change without the knowledge of the nemesis.
	forbidden
)

// invalidIf returns invalid if the request has a defect, and the other verdict if not.
func invalidIf(defect bool, otherwise validity) validity {
	if defect {
		return invalid
	}
	return otherwise
}

// neverExists reports whether id names no store, region or member at any time.
func neverExists(id uint64) bool { return id == 0 || id == UnknownID }

// classify returns the validity of a generated request.
func (m *pdModel) classify(req *ordealpb.PDRequest) validity {
	verdict := m.classifyBody(req)
	body := wire.Inner(req)
	id := body.(interface{ GetHeader() *pdpb.RequestHeader }).GetHeader().GetClusterId()
	otherCluster := id != 0 && id != m.clusterID
	unknownEnum := wire.CheckKnown(body.ProtoReflect().Descriptor(), wire.Marshal(body)) != nil
	return invalidIf(otherCluster || unknownEnum, verdict)
}

// classifyBody is like classify, but ignores the defects that any kind of request can have.
func (m *pdModel) classifyBody(req *ordealpb.PDRequest) validity {
	switch r := wire.Inner(req).(type) {
	case *pdpb.AllocIDRequest:
		return invalidIf(r.GetCount() > idCountMax, valid)
	case *pdpb.TsoRequest:
		return invalidIf(r.GetCount() > timestampCountMax, valid)
	case *pdpb.BootstrapRequest:
		return invalid // the cluster has started
	case *pdpb.PutStoreRequest:
		return invalidIf(m.isInvalidStore(r.GetStore()), forbidden)
	case *pdpb.StoreHeartbeatRequest:
		return invalidIf(m.isGone(r.GetStats().GetStoreId()), forbidden)
	case *ordealpb.RemoveStoreRequest:
		return invalidIf(m.isGone(r.GetStoreId()), forbidden)
	case *pdpb.GetStoreRequest:
		if m.store(r.GetStoreId()) == nil {
			return invalidIf(neverExists(r.GetStoreId()), undecided)
		}
	case *pdpb.RegionHeartbeatRequest:
		return classifyHeartbeat(r)
	case *pdpb.AskBatchSplitRequest:
		return classifySplit(r)
	case *ordealpb.OperatorRequest:
		return m.classifyOperator(r)
	case *ordealpb.TransferPDLeaderRequest:
		return invalidIf(neverExists(r.GetMemberId()), undecided)
	case *ordealpb.ChangePDMemberRequest:
		if add := r.GetAdd(); add != nil {
			// A generated ID is never new, and a generated address is never that of a member.
			return invalidIf(add.GetId() == 0 || add.GetPeers() != "" || add.GetClients() != "", undecided)
		}
		return invalidIf(neverExists(r.GetRemove()), forbidden)
	case *ordealpb.PolicyRequest:
		return m.classifyPolicy(r)
	case *ordealpb.SafePointsRequest:
		return m.classifySafePoints(r)
	case *ordealpb.RecoveryRequest:
		return classifyRecovery(r)
	}
	return valid
}

// classifySafePoints returns the validity of a request that reads or changes the safe points.
func (m *pdModel) classifySafePoints(req *ordealpb.SafePointsRequest) validity {
	b := req.GetBarrier()
	switch {
	case highestTimestamp(req) >= apimodel.Unallocated:
		return invalid
	case b.GetTtlSeconds() > 0:
		// The safe point may have passed the barrier by now; see pdModel.rejectedBarrier.
		return invalidIf(b.GetBarrierId() == "" || b.GetBarrierTs() < m.points.GetTxnSafePoint(), undecided)
	case !m.isAllocated(highestTimestamp(req)):
		return undecided
	}
	return valid
}

// highestTimestamp returns the highest timestamp that req would set.
func highestTimestamp(req *ordealpb.SafePointsRequest) uint64 {
	ts := max(req.GetRaise().GetTxnSafePoint(), req.GetRaise().GetGcSafePoint())
	if b := req.GetBarrier(); b.GetTtlSeconds() > 0 {
		return max(ts, b.GetBarrierTs())
	}
	return ts
}

// isAllocated reports whether PD's timestamps are known to have reached ts.
func (m *pdModel) isAllocated(ts uint64) bool {
	return ts <= max(m.lastTimestamp, m.points.GetTxnSafePoint())
}

// store returns a store from the latest list of all stores, or nil.
func (m *pdModel) store(id uint64) *metapb.Store {
	return xslices.Find(m.stores, func(s *metapb.Store) bool { return s.GetId() == id })
}

// isGone reports whether a store is known to be a tombstone, or never exists.
func (m *pdModel) isGone(store uint64) bool {
	return neverExists(store) || m.store(store).GetState() == metapb.StoreState_Tombstone
}

// isInvalidStore reports whether PD must reject the registration of s.
func (m *pdModel) isInvalidStore(s *metapb.Store) bool {
	otherAPI := len(m.stores) > 0 && region.Label(s, region.APILabel) != region.Label(m.stores[0], region.APILabel)
	if s.GetId() == 0 || s.GetAddress() == "" || otherAPI {
		return true
	}
	old := m.store(s.GetId())
	if old == nil {
		return s.GetId() == UnknownID && s.GetState() != metapb.StoreState_Up
	}
	disk := region.Label(old, region.DiskLabel)
	otherDisk := disk != "" && disk != region.Label(s, region.DiskLabel)
	return m.isGone(s.GetId()) || otherDisk || s.GetAddress() != old.GetAddress()
}

// isWellFormed reports whether r has an ID, an epoch, some keys, and valid and distinct peers.
func isWellFormed(r *metapb.Region) bool {
	ids := map[uint64]bool{0: true}
	stores := map[uint64]bool{0: true}
	for _, p := range r.GetPeers() {
		if ids[p.GetId()] || stores[p.GetStoreId()] {
			return false
		}
		ids[p.GetId()] = true
		stores[p.GetStoreId()] = true
	}
	hasKeys := len(r.GetEndKey()) == 0 || bytes.Compare(r.GetStartKey(), r.GetEndKey()) < 0
	return r.GetId() != 0 && hasKeys && hasEpochAndPeers(r)
}

// hasEpochAndPeers reports whether r has a complete epoch and a permitted number of peers.
func hasEpochAndPeers(r *metapb.Region) bool {
	epoch := r.GetRegionEpoch()
	peers := len(r.GetPeers())
	return epoch.GetVersion() > 0 && epoch.GetConfVer() > 0 && peers > 0 && peers <= region.PeersMax
}

// classifyHeartbeat returns the validity of a region heartbeat.
func classifyHeartbeat(req *pdpb.RegionHeartbeatRequest) validity {
	leader := req.GetLeader()
	if leader != nil && leader.GetStoreId() != UnknownID {
		return forbidden // observers recognize a forged heartbeat by this store
	}
	peer := region.FindPeer(req.GetRegion(), UnknownID)
	leaderIsPeer := peer != nil && peer.GetId() == leader.GetId()
	return invalidIf(!leaderIsPeer || req.GetTerm() == 0 || !isWellFormed(req.GetRegion()), forbidden)
}

// classifySplit returns the validity of a request for the IDs of a split.
func classifySplit(req *pdpb.AskBatchSplitRequest) validity {
	r := req.GetRegion()
	count := req.GetSplitCount()
	switch {
	case neverExists(r.GetId()) || !hasEpochAndPeers(r) || count == 0 || count > region.SplitKeysMax:
		return invalid
	case min(r.GetRegionEpoch().GetVersion(), r.GetRegionEpoch().GetConfVer()) < farFuture:
		return undecided // the epoch may be stale
	}
	return valid
}

// classifyOperator returns the validity of a request that starts or cancels an operator.
func (m *pdModel) classifyOperator(req *ordealpb.OperatorRequest) validity {
	if neverExists(req.GetRegionId()) || req.GetWhat() == nil {
		return invalid
	}
	switch what := req.GetWhat().(type) {
	case *ordealpb.OperatorRequest_Cancel:
		return valid
	case *ordealpb.OperatorRequest_LeadFrom:
		return invalidIf(m.isGone(what.LeadFrom), undecided)
	case *ordealpb.OperatorRequest_Move:
		from := what.Move.GetFromStore()
		to := what.Move.GetToStore()
		return invalidIf(neverExists(from) || m.isGone(to) || from == to, undecided)
	case *ordealpb.OperatorRequest_MergeInto:
		return invalidIf(neverExists(what.MergeInto) || what.MergeInto == req.GetRegionId(), undecided)
	}
	return undecided
}

// classifyPolicy returns the validity of a request that reads or changes the policy.
func (m *pdModel) classifyPolicy(req *ordealpb.PolicyRequest) validity {
	switch change := req.GetChange().(type) {
	case *ordealpb.PolicyRequest_Add:
		// This is the only generated name that is invalid. It lacks a store.
		return invalidIf(change.Add == string(schedule.KindEvictLeader), valid)
	case *ordealpb.PolicyRequest_Remove:
		if change.Remove == string(schedule.KindMerge) {
			return invalidIf(m.mergesConfigured, valid)
		}
		lacksStore := change.Remove == string(schedule.KindEvictLeader)
		return invalidIf(change.Remove == string(schedule.KindReplica) || lacksStore, valid)
	case *ordealpb.PolicyRequest_Set:
		isInvalid := !slices.Contains(harmlessSettings, change.Set)
		if m.settings == nil {
			return invalidIf(isInvalid, undecided) // they may still be provisional
		}
		return invalidIf(isInvalid, valid)
	case *ordealpb.PolicyRequest_Pause:
		tooLong := change.Pause.GetMilliseconds() > pauseMillisMax
		if m.policyUnknown {
			return invalidIf(tooLong, undecided)
		}
		return invalidIf(tooLong || !slices.Contains(m.policy.GetSchedulers(), change.Pause.GetName()), valid)
	}
	rules := req.GetRules()
	hasInvalidLabels := len(rules.GetLocationLabels()) > locationLabelsMax ||
		slices.Contains(rules.GetLocationLabels(), "")
	return invalidIf(rules.GetTolerancePercent() > tolerancePercentMax || hasInvalidLabels, valid)
}

// classifyRecovery returns the validity of a step of the removal of failed stores.
func classifyRecovery(req *ordealpb.RecoveryRequest) validity {
	malformed := func(failed *ordealpb.StoreIDs) bool {
		return len(failed.GetIds()) == 0 || slices.ContainsFunc(failed.GetIds(), neverExists)
	}
	switch step := req.GetStep().(type) {
	case *ordealpb.RecoveryRequest_Check:
		return invalidIf(malformed(step.Check), undecided)
	case *ordealpb.RecoveryRequest_Begin:
		return invalidIf(malformed(step.Begin), forbidden)
	case *ordealpb.RecoveryRequest_Commit:
		return invalid // no attempt has begun
	}
	return valid
}
