package apiclient

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster/internal/names"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/setting"
	"ordeal/internal/xslices"
	"ordeal/pd/schedule"
)

// pdModel checks the responses to a sequence of PD calls, each of which has ended or timed out
// before the next.
type pdModel struct {
	// initial is the policy before the first change, or nil until a leader has returned it.
	initial *ordealpb.PlacementPolicy
	// policy is the policy in the latest response, without the nemesis's schedulers.
	policy *ordealpb.PlacementPolicy
	// settings holds the values that PD has acknowledged. It is nil until PD has stored its
	// settings.
	settings setting.Values
	// points holds the safe points and barriers in the latest response.
	points *pdpb.GCState
	// clusterID is the ID in the header of the latest response.
	clusterID uint64
	// stores is the latest list of all stores, including tombstones.
	stores []*metapb.Store
	// regions is the result of the latest scan that found any.
	regions []*metapb.Region
	// policyUnknown is set once a change of the policy had an unknown outcome. The change may take
	// effect at any later time.
	policyUnknown bool
	// barriersUnknown is the same for a change of a barrier.
	barriersUnknown bool
	// mergesConfigured is true if PD's configuration enables merges.
	mergesConfigured bool
	// rejectedBarrier is the last well-formed barrier that PD has rejected, or nil. Later responses
	// must show that the safe point has passed it.
	rejectedBarrier *pdpb.GCBarrierInfo
	// lastID is the highest ID that PD has allocated for the caller.
	lastID uint64
	// lastTimestamp is the same for timestamps.
	lastTimestamp uint64
}

// step applies a call to the model, and returns what is wrong with its response, or "". resp is
// empty if no response arrived.
func (m *pdModel) step(req *ordealpb.PDRequest, resp *ordealpb.PDResponse) (problem string) {
	// A member that redirects the caller has not executed the request, unless it was deposed while
	// it held the request.
	if resp.GetBody() == nil {
		unknown := resp.GetNotLeader() == nil || resp.GetNotLeader().GetDeposed()
		if unknown && req.GetPolicy().GetChange() != nil {
			m.policyUnknown = true
		}
		if unknown && req.GetSafePoints().GetBarrier() != nil {
			m.barriersUnknown = true
		}
		return ""
	}

	header := responseHeader(resp)
	if header.GetClusterId() == 0 && req.GetGetMembers() != nil {
		return "" // a joining member cannot recognize requests for another cluster
	}
	m.clusterID = header.GetClusterId()
	verdict := m.classify(req)
	switch {
	case header.GetError() != nil:
		return m.checkRejection(req, verdict, header.GetError().GetType())
	case verdict == invalid:
		return "PD accepted an invalid request"
	case req.GetPolicy() != nil:
		return cmp.Or(m.checkPolicy(req.GetPolicy(), resp.GetPolicy().GetPolicy()),
			m.checkSettings(req.GetPolicy(), resp.GetPolicy()))
	case req.GetSafePoints() != nil:
		return m.checkSafePoints(req.GetSafePoints(), resp.GetSafePoints().GetGcState())
	}
	return cmp.Or(m.checkAllocation(req, resp), m.checkStores(req, resp), m.checkRegions(req, resp))
}

// responseHeader returns the header of a response that has a body.
func responseHeader(resp *ordealpb.PDResponse) *pdpb.ResponseHeader {
	return wire.Inner(resp).(interface{ GetHeader() *pdpb.ResponseHeader }).GetHeader()
}

// checkRejection checks that PD had a reason to reject a request. The model keeps its state, so
// later responses show if the request has changed anything.
func (m *pdModel) checkRejection(req *ordealpb.PDRequest, verdict validity, kind pdpb.ErrorType) string {
	if r := req.GetSafePoints(); verdict == undecided && r != nil && m.isAllocated(highestTimestamp(r)) {
		m.rejectedBarrier = r.GetBarrier()
	}
	// Any region may vanish from PD's view, because of a split, a merge or a new leader.
	needsRegion := req.GetAskBatchSplit() != nil || req.GetOperator() != nil
	regionUnknown := needsRegion && kind == pdpb.ErrorType_REGION_NOT_FOUND
	if verdict == valid && !regionUnknown {
		return "PD rejected a valid request"
	}
	return ""
}

// checkAllocation checks that PD allocates as many IDs or timestamps as requested, and that they
// exceed all earlier ones.
func (m *pdModel) checkAllocation(req *ordealpb.PDRequest, resp *ordealpb.PDResponse) string {
	const logicalBits = 18
	fresh := true
	// take records count consecutive numbers, given the last of them. A count of 0 means 1.
	take := func(highest *uint64, last uint64, count uint32) {
		fresh = fresh && last >= *highest+uint64(max(count, 1))
		*highest = last
	}
	if r := req.GetAllocId(); r != nil {
		take(&m.lastID, resp.GetAllocId().GetId(), r.GetCount())
	}
	if r := req.GetTso(); r != nil {
		ts := resp.GetTso().GetTimestamp()
		if ts.GetLogical() >= 1<<logicalBits || ts.GetLogical()+1 < int64(r.GetCount()) {
			return "the timestamps do not fit in one millisecond"
		}
		take(&m.lastTimestamp, uint64(ts.GetPhysical()<<logicalBits+ts.GetLogical()), r.GetCount())
	}

	split := req.GetAskBatchSplit()
	children := resp.GetAskBatchSplit().GetIds()
	complete := len(children) == int(split.GetSplitCount())
	for _, child := range children {
		complete = complete && len(child.GetNewPeerIds()) == len(split.GetRegion().GetPeers())
		take(&m.lastID, child.GetNewRegionId(), 1)
		for _, id := range child.GetNewPeerIds() {
			take(&m.lastID, id, 1)
		}
	}
	if !fresh || !complete {
		return "the allocation is incomplete, or does not exceed an earlier one"
	}
	return ""
}

// untouchedPolicy returns the parts of a policy that a request must not change.
func untouchedPolicy(p *ordealpb.PlacementPolicy, req *ordealpb.PolicyRequest) *ordealpb.PlacementPolicy {
	rest := proto.CloneOf(p)
	rest.Schedulers = slices.DeleteFunc(rest.Schedulers, func(name string) bool {
		return name == req.GetAdd() || name == req.GetRemove()
	})
	rest.Pauses = slices.DeleteFunc(rest.Pauses, func(pause *ordealpb.SchedulerPause) bool {
		return pause.GetName() == req.GetPause().GetName() || pause.GetName() == req.GetRemove()
	})
	if req.GetRules() != nil {
		rest.Rules = nil
	}
	return rest
}

// checkPolicy checks that a policy includes the requested change, and is otherwise unchanged.
func (m *pdModel) checkPolicy(req *ordealpb.PolicyRequest, now *ordealpb.PlacementPolicy) string {
	// The nemesis adds and removes these schedulers concurrently.
	evicts := func(name string) bool { return strings.HasPrefix(name, string(schedule.KindEvictLeader)) }
	now.Schedulers = slices.DeleteFunc(now.Schedulers, evicts)
	now.Pauses = slices.DeleteFunc(now.Pauses, func(p *ordealpb.SchedulerPause) bool { return evicts(p.GetName()) })

	before := cmp.Or(m.policy, now)
	m.initial = cmp.Or(m.initial, now)
	m.policy = now

	pause := xslices.Find(now.Pauses, func(p *ordealpb.SchedulerPause) bool {
		return p.GetName() == req.GetPause().GetName()
	})
	notAdded := req.GetAdd() != "" && !slices.Contains(now.Schedulers, req.GetAdd())
	notRemoved := slices.Contains(now.Schedulers, req.GetRemove())
	wrongPause := pause.GetMilliseconds() != req.GetPause().GetMilliseconds()
	// Empty rules restore the configured ones, which the model does not know.
	wrongRules := wire.Size(req.GetRules()) > 0 && !proto.Equal(req.GetRules(), now.GetRules())
	switch {
	case !m.policyUnknown && !proto.Equal(untouchedPolicy(before, req), untouchedPolicy(now, req)):
		return "another part of the policy changed: " +
			wire.Difference(untouchedPolicy(now, req), untouchedPolicy(before, req))
	case notAdded:
		return fmt.Sprintf("the schedulers are %v, want %s among them", now.Schedulers, req.GetAdd())
	case notRemoved:
		return fmt.Sprintf("the schedulers are %v, want them without %s", now.Schedulers, req.GetRemove())
	case wrongPause:
		return fmt.Sprintf("the pause is %d ms, want %d ms", pause.GetMilliseconds(), req.GetPause().GetMilliseconds())
	case wrongRules:
		return "the rules lack the change: " + wire.Difference(now.GetRules(), req.GetRules())
	}
	return ""
}

// checkSettings checks that a response has the requested settings, and those that PD has
// acknowledged before.
func (m *pdModel) checkSettings(req *ordealpb.PolicyRequest, resp *ordealpb.PolicyResponse) string {
	if resp.GetProvisional() {
		return ""
	}
	if m.settings == nil || m.policyUnknown {
		m.settings = setting.Values{}
	}
	maps.Copy(m.settings, setting.Decode(req.GetSet()))
	if lost := m.settings.Differing(setting.Decode(resp.GetSettings())); len(lost) > 0 {
		return fmt.Sprintf("the settings lack the change %q", lost.Encode())
	}
	return ""
}

// checkSafePoints checks the safe points and barriers after a request.
func (m *pdModel) checkSafePoints(req *ordealpb.SafePointsRequest, now *pdpb.GCState) string {
	changed := req.GetBarrier()
	before := m.points
	txn := now.GetTxnSafePoint()
	m.points = now

	hasBarrier := func(state *pdpb.GCState, want *pdpb.GCBarrierInfo) bool {
		return slices.ContainsFunc(state.GetGcBarriers(), func(b *pdpb.GCBarrierInfo) bool {
			return b.GetBarrierId() == want.GetBarrierId() && b.GetBarrierTs() == want.GetBarrierTs()
		})
	}
	lost := func(b *pdpb.GCBarrierInfo) bool {
		// Clock jumps can expire any barrier whose TTL is not many years.
		lasts := b.GetTtlSeconds() > math.MaxInt32/2
		untouched := changed == nil || b.GetBarrierId() != changed.GetBarrierId()
		return lasts && untouched && !hasBarrier(now, b)
	}
	appeared := func(b *pdpb.GCBarrierInfo) bool {
		return strings.HasPrefix(b.GetBarrierId(), barrierPrefix) &&
			b.GetBarrierId() != changed.GetBarrierId() && !hasBarrier(before, b)
	}
	differs := slices.ContainsFunc(before.GetGcBarriers(), lost) || slices.ContainsFunc(now.GetGcBarriers(), appeared)
	reached := func(b *pdpb.GCBarrierInfo) bool { return b.GetBarrierTs() == txn }
	passed := func(b *pdpb.GCBarrierInfo) bool { return b.GetBarrierTs() < txn }
	// A request with a TTL sets its barrier, and one without deletes it.
	ignored := changed != nil && hasBarrier(now, changed) != (changed.GetTtlSeconds() > 0)
	switch {
	case txn < before.GetTxnSafePoint() || now.GetGcSafePoint() < before.GetGcSafePoint():
		return fmt.Sprintf("the safe points regressed from {%v}", before)
	case now.GetGcSafePoint() > txn || slices.ContainsFunc(now.GetGcBarriers(), passed):
		return "a safe point passed a barrier or the transaction safe point"
	case txn < req.GetRaise().GetTxnSafePoint() && !slices.ContainsFunc(now.GetGcBarriers(), reached):
		return "the safe point is lower than requested, although no barrier holds it"
	case m.rejectedBarrier != nil && !passed(m.rejectedBarrier):
		return fmt.Sprintf("PD rejected the valid barrier {%v}", m.rejectedBarrier)
	case ignored, !m.barriersUnknown && differs:
		return fmt.Sprintf("the barriers do not follow from {%v}", before)
	}
	return ""
}

// checkStores checks that a response describes the requested stores. It also remembers them, so
// that later requests can name stores that exist.
func (m *pdModel) checkStores(req *ordealpb.PDRequest, resp *ordealpb.PDResponse) string {
	if resp.GetGetStore().GetStore().GetId() != req.GetGetStore().GetStoreId() {
		return "the store has another ID"
	}
	listed := resp.GetGetAllStores().GetStores()
	isTombstone := func(s *metapb.Store) bool { return s.GetState() == metapb.StoreState_Tombstone }
	if all := req.GetGetAllStores(); all == nil || all.GetExcludeTombstoneStores() {
		if slices.ContainsFunc(listed, isTombstone) {
			return "the list includes a tombstone"
		}
		return ""
	}

	before := m.stores
	m.stores = listed
	if m.store(0) != nil || m.store(UnknownID) != nil {
		return "the list includes a store that PD has rejected"
	}
	// PD never forgets a store. A removed one stays listed as a tombstone.
	for _, old := range before {
		now := m.store(old.GetId())
		if now == nil || now.GetAddress() != old.GetAddress() || (isTombstone(old) && !isTombstone(now)) {
			return fmt.Sprintf("the store {%v} is missing, has moved, or is no longer a tombstone", old)
		}
	}
	return ""
}

// checkRegions is like checkStores, for regions.
func (m *pdModel) checkRegions(req *ordealpb.PDRequest, resp *ordealpb.PDResponse) string {
	if r := resp.GetGetRegionById().GetRegion(); r != nil && r.GetId() != req.GetGetRegionById().GetRegionId() {
		return "the region has another ID"
	}
	if r := resp.GetGetRegion().GetRegion(); r != nil && !region.Contains(r, req.GetGetRegion().GetRegionKey()) {
		return "the region does not contain the key"
	}

	scan := req.GetScanRegions()
	found := resp.GetScanRegions().GetRegionMetas()
	for i, r := range found {
		first := max(string(r.GetStartKey()), string(scan.GetStartKey()))
		beforeStart := !region.Contains(r, []byte(first))
		afterEnd := len(scan.GetEndKey()) > 0 && bytes.Compare(r.GetStartKey(), scan.GetEndKey()) >= 0
		outOfOrder := i > 0 && bytes.Compare(r.GetStartKey(), found[i-1].GetEndKey()) < 0
		overLimit := scan.GetLimit() > 0 && i >= int(scan.GetLimit())
		if beforeStart || afterEnd || outOfOrder || overLimit {
			return fmt.Sprintf("%s is outside the scan or out of order", names.Describe(r))
		}
	}
	if len(found) > 0 {
		m.regions = found
	}
	return ""
}
