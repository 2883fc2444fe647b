package apiclient

import (
	"fmt"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster/simtest/internal/apimodel"
	"ordeal/internal/apigen"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xrand"
	"ordeal/pd/schedule"
)

// This file chooses the requests of a PDCaller.

const (
	// generateTries is the number of requests that are generated in search of one that has many
	// rules.
	generateTries = 3
	// mutateTries is the number of mutations that are tried in search of one that may be sent.
	mutateTries = 8
	// crowdedOdds gives one region in this many the maximum number of peers, or more.
	crowdedOdds = 8
	// barrierPrefix begins the IDs of the caller's barriers.
	barrierPrefix = "generated-"
	// unallocatedOdds puts one safe point or barrier in this many into the far future.
	unallocatedOdds = 8
)

var (
	// harmlessSettings are changes that no bound of a run depends on, so they need not be undone.
	harmlessSettings = []string{
		"pd.operators-max=65", "pd.operators-max=128", "pd.leader-transfers-max=17", "pd.leader-transfers-max=32",
	}
	// invalidSettings are changes for which PD must reject the whole request.
	invalidSettings = []string{
		"pd.replicas=0", "pd.replicas=8", "pd.gc-life-time=-1s", "pd.store-down-after=0s", "pd.tick=1s",
		"pd.schedulers=unknown", "store.clock-drift=2", "store.region-split-bytes",
	}
)

// pools returns the values of the fields that identify something, or that must be constrained.
func (c *PDCaller) pools() []apigen.Pool {
	// A value that is listed several times is more likely.
	number := func(values ...uint64) uint64 { return xrand.Pick(c.rand, values...) }
	store := func() uint64 { return uint64(xrand.Pick(c.rand, c.env.Cluster.Stores()...)) }
	storeID := func() uint64 { return number(store(), store(), c.knownStore().GetId(), number(0, UnknownID)) }
	// upTo draws numbers on both sides of a limit.
	upTo := func(limit uint64) func() any {
		return func() any { return number(0, 1, 2, c.rand.Uint64N(limit), limit, limit+1) }
	}
	orUnallocated := func(ts uint64) uint64 {
		if c.rand.IntN(unallocatedOdds) == 0 {
			return number(apimodel.Unallocated, math.MaxUint64)
		}
		return ts
	}
	return []apigen.Pool{
		// These messages are always set, and are filled field by field.
		apigen.Always(`PDRequest\.\w+|PolicyRequest\.(pause|rules)|SafePointsRequest\.barrier|`+
			`\w+Request\.(store|leader)|Region\.region_epoch|Store\.state`, nil),
		apigen.Always(`RequestHeader\.cluster_id`, func() any {
			return number(0, 0, 0, c.clusterID, c.clusterID, c.clusterID, UnknownID)
		}),
		apigen.Always(`Region\.id|ChangePDMemberRequest\.remove`, func() any { return number(0, UnknownID) }),
		apigen.Always(`PDMember\.id|member_id`, func() any { return number(0, 0, uint64(c.env.Cluster.PDLeader())) }),
		apigen.Always(`Store\.id|StoreIDs\.ids|store_id|lead_from|from_store|to_store`, func() any {
			return storeID()
		}),
		apigen.Always(`region_id|merge_into`, func() any { return c.knownRegion().GetId() }),
		apigen.Always(`region_key|start_key|end_key`, func() any {
			afterEnd := slices.Concat(c.knownRegion().GetEndKey(), []byte{0})
			return xrand.Pick(c.rand, c.knownRegion().GetStartKey(), afterEnd)
		}),
		apigen.Always(`AllocIDRequest\.count`, upTo(idCountMax)),
		apigen.Always(`count`, upTo(timestampCountMax)),
		apigen.Always(`split_count`, upTo(region.SplitKeysMax)),
		apigen.Always(`tolerance_percent`, upTo(tolerancePercentMax)),
		apigen.Always(`milliseconds|hot_bytes`, func() any { return number(0, 1, 100, 1000, pauseMillisMax+1, 1<<40) }),
		apigen.Always(`barrier_id`, func() any {
			return []byte(xrand.Pick(c.rand, "", barrierPrefix+"a", barrierPrefix+"b", barrierPrefix+"c"))
		}),
		apigen.Always(`ttl_seconds`, func() any { return number(0, 1, 1<<40, 1<<63-1) }),
		apigen.Always(`location_labels`, func() any {
			return []byte(xrand.Pick(c.rand, "zone", "rack", "zone", "rack", "row", ""))
		}),
		apigen.Always(`PolicyRequest\.(add|remove)|SchedulerPause\.name`, func() any {
			name := xrand.Pick(c.rand, schedule.Schedulers()...).Name
			// The nemesis owns the schedulers that evict leaders from real stores.
			if name == string(schedule.KindGrantLeader) {
				name = fmt.Sprint(name, "-", store())
			}
			return []byte(name)
		}),
		apigen.Always(`PolicyRequest\.set`, func() any {
			valid := xrand.Pick(c.rand, harmlessSettings...)
			return []byte(xrand.Pick(c.rand, valid, valid, valid+"\n"+xrand.Pick(c.rand, invalidSettings...)))
		}),
		// Only a garbage collector that has resolved the locks may raise the GC safe point.
		apigen.Always(`gc_safe_point`, func() any { return orUnallocated(number(0, c.points.GetGcSafePoint())) }),
		apigen.Always(`txn_safe_point`, func() any {
			return orUnallocated(number(0, c.points.GetTxnSafePoint(), c.points.GetTxnSafePoint()+2))
		}),
		// A barrier is at most about two seconds of timestamps ahead, so that garbage collection
		// reaches it.
		apigen.Always(`barrier_ts`, func() any {
			justBelow := max(c.points.GetTxnSafePoint(), 1) - 1
			return orUnallocated(justBelow + number(0, 1, 2, c.rand.Uint64N(1<<28), c.rand.Uint64N(1<<29)))
		}),
	}
}

// knownRegion returns a region from the latest scan, or an empty one.
func (c *PDCaller) knownRegion() *metapb.Region {
	return xrand.Pick(c.rand, append(c.regions, &metapb.Region{})...)
}

// knownStore returns a store from the latest list, or an empty one.
func (c *PDCaller) knownStore() *metapb.Store {
	return xrand.Pick(c.rand, append(c.stores, &metapb.Store{})...)
}

// template returns a request of the same kind as req that PD would accept, if random fields would
// hardly ever yield one. Otherwise it returns nil. Since no mutation adds distinct peers, a few
// templates already have too many.
func (c *PDCaller) template(req *ordealpb.PDRequest) proto.Message {
	r := proto.CloneOf(c.knownRegion())
	r.RegionEpoch = &metapb.RegionEpoch{Version: farFuture, ConfVer: farFuture}
	if c.rand.IntN(crowdedOdds) == 0 {
		for peers := region.PeersMax + c.rand.IntN(2); len(r.Peers) < peers; {
			id := farFuture + uint64(len(r.Peers))
			r.Peers = append(r.Peers, &metapb.Peer{Id: id, StoreId: id})
		}
	}
	switch req.GetBody().(type) {
	case *ordealpb.PDRequest_AskBatchSplit:
		return &pdpb.AskBatchSplitRequest{Region: r, SplitCount: req.GetAskBatchSplit().GetSplitCount()}
	case *ordealpb.PDRequest_RegionHeartbeat:
		leader := &metapb.Peer{Id: UnknownID, StoreId: UnknownID}
		r.Id = UnknownID
		r.Peers = append(r.Peers, proto.CloneOf(leader))
		return &pdpb.RegionHeartbeatRequest{Region: r, Leader: leader, Term: 1}
	case *ordealpb.PDRequest_PutStore:
		known := proto.CloneOf(c.knownStore())
		added := &metapb.Store{Id: UnknownID, Address: "generated", Labels: known.GetLabels()}
		return &pdpb.PutStoreRequest{Store: xrand.Pick(c.rand, known, known, added)}
	case *ordealpb.PDRequest_Bootstrap:
		store := &metapb.Store{Id: UnknownID, Address: "generated", Labels: c.knownStore().GetLabels()}
		peers := []*metapb.Peer{{Id: farFuture, StoreId: UnknownID}}
		first := &metapb.Region{Id: farFuture, RegionEpoch: r.RegionEpoch, Peers: peers}
		return &pdpb.BootstrapRequest{Store: proto.CloneOf(store), Region: first}
	}
	return nil
}

// candidate returns a random request, which may be forbidden.
func (c *PDCaller) candidate() *ordealpb.PDRequest {
	var req *ordealpb.PDRequest
	for range generateTries {
		req = &ordealpb.PDRequest{}
		c.gen.Fill(c.rand, req)
		changesModel := req.GetPolicy() != nil || req.GetSafePoints() != nil
		if changesModel || req.GetOperator() != nil || c.template(req) != nil {
			break
		}
	}
	req.PdPacket = nil
	for range mutateTries {
		body := c.template(req)
		if body == nil {
			break
		}
		c.gen.Mutate(c.rand, body)
		req = wire.Wrap(req, body)
		if c.classify(req) != forbidden {
			break
		}
	}
	return req
}

// generate returns a request whose fault variant, if any, is allowed, and records how to undo it.
// It requires that the initial policy is known.
func (c *PDCaller) generate(allows func(variant string) bool) *ordealpb.PDRequest {
	req := c.candidate()
	// Most requests need current stores and regions, so lookups replace those that must not be
	// sent.
	if variant := variantOf(req); c.classify(req) == forbidden || (variant != "" && !allows(variant)) {
		lookup := xrand.Pick[proto.Message](c.rand, &pdpb.GetAllStoresRequest{}, &pdpb.ScanRegionsRequest{})
		return wire.Wrap(&ordealpb.PDRequest{}, lookup)
	}
	if r := req.GetPolicy().GetRules(); r != nil {
		// Other sizes would change the number of regions for the rest of the run.
		initial := c.initial.GetRules()
		r.SplitBytes = initial.GetSplitBytes()
		r.SplitKeys = initial.GetSplitKeys()
		r.MergeBytes = initial.GetMergeBytes()
		r.MergeKeys = initial.GetMergeKeys()
	}

	if undo := c.undoOf(req); undo != nil {
		// Read first, or the undo would hide a wrong value. An empty request of the same kind is a
		// read.
		empty := wire.Inner(undo).ProtoReflect().New().Interface()
		read := wire.Wrap(&ordealpb.PDRequest{}, empty)
		c.undo = append(c.undo, read, undo)
	}
	return req
}

// undoOf returns the request that restores the initial state of whatever req changes, or nil if
// none is needed.
func (c *PDCaller) undoOf(req *ordealpb.PDRequest) *ordealpb.PDRequest {
	policy := req.GetPolicy()
	schedulers := c.initial.GetSchedulers()
	undo := &ordealpb.PolicyRequest{}
	switch {
	case policy.GetRules() != nil:
		undo.Change = &ordealpb.PolicyRequest_Rules{Rules: c.initial.GetRules()}
	case policy.GetPause() != nil:
		resume := &ordealpb.SchedulerPause{Name: policy.GetPause().GetName()}
		undo.Change = &ordealpb.PolicyRequest_Pause{Pause: resume}
	case slices.Contains(schedulers, policy.GetRemove()):
		undo.Change = &ordealpb.PolicyRequest_Add{Add: policy.GetRemove()}
	case policy.GetAdd() != "" && !slices.Contains(schedulers, policy.GetAdd()):
		undo.Change = &ordealpb.PolicyRequest_Remove{Remove: policy.GetAdd()}
	case req.GetSafePoints().GetBarrier() != nil:
		// A barrier without a TTL deletes the barrier with its ID.
		barrier := &pdpb.GCBarrierInfo{BarrierId: req.GetSafePoints().GetBarrier().GetBarrierId()}
		return wire.Wrap(&ordealpb.PDRequest{}, &ordealpb.SafePointsRequest{Barrier: barrier})
	default:
		return nil
	}
	return wire.Wrap(&ordealpb.PDRequest{}, undo)
}
