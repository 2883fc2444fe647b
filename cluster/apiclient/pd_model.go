package apiclient

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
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
	// points holds the safe points and barriers in the latest response.
	points *pdpb.GCState
	// clusterID is the ID in the header of the latest response.
	clusterID uint64
	// stores holds the IDs in the latest list of all stores, including tombstones.
	stores []uint64
	// regions is the result of the latest scan that found any.
	regions []*metapb.Region
	// policyUnknown is set once a change of the policy had an unknown outcome. The change may take
	// effect at any later time.
	policyUnknown bool
	// barriersUnknown is the same for a change of a barrier.
	barriersUnknown bool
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

	header := wire.Inner(resp).(interface{ GetHeader() *pdpb.ResponseHeader }).GetHeader()
	m.clusterID = header.GetClusterId()
	if header.GetError() != nil {
		return ""
	}
	switch {
	case mustReject(req) && m.clusterID != 0:
		return "PD accepted an invalid request"
	case req.GetPolicy() != nil:
		return m.checkPolicy(req.GetPolicy(), resp.GetPolicy().GetPolicy())
	case req.GetSafePoints() != nil:
		return m.checkSafePoints(req.GetSafePoints().GetBarrier(), resp.GetSafePoints().GetGcState())
	}
	return m.checkLookup(req, resp)
}

// mustReject reports whether a generated request is invalid in every state; see PDCaller.pools.
func mustReject(req *ordealpb.PDRequest) bool {
	header := wire.Inner(req).(interface{ GetHeader() *pdpb.RequestHeader }).GetHeader()
	fromStore := req.GetBootstrap() != nil || req.GetPutStore() != nil ||
		req.GetStoreHeartbeat() != nil || req.GetRegionHeartbeat() != nil
	removesStores := req.GetRemoveStore() != nil ||
		req.GetRecovery().GetBegin() != nil || req.GetRecovery().GetCommit() != nil
	return header.GetClusterId() == UnknownID || fromStore || removesStores
}

// checkPolicy checks that a policy includes the requested change, or is unchanged after a read.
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
	wrongRules := req.GetRules() != nil && !proto.Equal(req.GetRules(), now.GetRules())
	switch {
	case req.GetChange() == nil && !m.policyUnknown && !proto.Equal(before, now):
		return fmt.Sprintf("the policy changed from {%v}", before)
	case notAdded || notRemoved || wrongPause || wrongRules:
		return "the policy lacks the change"
	}
	return ""
}

// checkSafePoints checks the safe points and barriers after a request that sets or deletes a
// barrier. changed is nil if it does neither.
func (m *pdModel) checkSafePoints(changed *pdpb.GCBarrierInfo, now *pdpb.GCState) string {
	before := m.points
	txn := now.GetTxnSafePoint()
	m.points = now

	hasBarrier := func(want *pdpb.GCBarrierInfo) bool {
		return slices.ContainsFunc(now.GetGcBarriers(), func(b *pdpb.GCBarrierInfo) bool {
			return b.GetBarrierId() == want.GetBarrierId() && b.GetBarrierTs() == want.GetBarrierTs()
		})
	}
	lost := func(b *pdpb.GCBarrierInfo) bool {
		// Clock jumps can expire any barrier whose TTL is not many years.
		lasts := b.GetTtlSeconds() > math.MaxInt32/2
		untouched := changed == nil || b.GetBarrierId() != changed.GetBarrierId()
		return lasts && untouched && !hasBarrier(b)
	}
	passed := func(b *pdpb.GCBarrierInfo) bool { return b.GetBarrierTs() < txn }
	// A request with a TTL sets its barrier, and one without deletes it.
	ignored := changed != nil && hasBarrier(changed) != (changed.GetTtlSeconds() > 0)
	switch {
	case txn < before.GetTxnSafePoint() || now.GetGcSafePoint() < before.GetGcSafePoint():
		return fmt.Sprintf("the safe points regressed from {%v}", before)
	case now.GetGcSafePoint() > txn || slices.ContainsFunc(now.GetGcBarriers(), passed):
		return "a safe point passed a barrier or the transaction safe point"
	case ignored, !m.barriersUnknown && slices.ContainsFunc(before.GetGcBarriers(), lost):
		return fmt.Sprintf("the barriers do not follow from {%v}", before)
	}
	return ""
}

// checkLookup checks that a response describes the requested stores or regions.
// It also remembers them, so that later requests can name stores and regions that exist.
func (m *pdModel) checkLookup(req *ordealpb.PDRequest, resp *ordealpb.PDResponse) string {
	if all := req.GetGetAllStores(); all != nil && !all.GetExcludeTombstoneStores() {
		before := m.stores
		m.stores = xslices.Map(resp.GetGetAllStores().GetStores(), (*metapb.Store).GetId)
		// PD never forgets a store. A removed one stays listed as a tombstone.
		missing := func(id uint64) bool { return !slices.Contains(m.stores, id) }
		if slices.ContainsFunc(before, missing) {
			return fmt.Sprintf("one of the stores %v is missing", before)
		}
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
			return fmt.Sprintf("%s is outside the scan or out of order", region.Format(r))
		}
		m.regions = found
	}
	return ""
}
