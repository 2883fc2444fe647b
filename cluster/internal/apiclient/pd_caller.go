package apiclient

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster"
	"ordeal/cluster/internal/apimodel"
	"ordeal/internal/apigen"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/internal/xrand"
	"ordeal/pd/schedule"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// pdCallEvery is the pause between generated calls.
	pdCallEvery = 20 * time.Millisecond
	// pdUndoAfter is the number of calls after which changes are undone.
	pdUndoAfter = 32
	// generateTries is the number of requests that are generated in search of one that has many
	// rules.
	generateTries = 3
	// mutateTries is the number of mutations that are tried in search of one that may be sent.
	mutateTries = 8
	// crowdedOdds gives one region in this many the maximum number of peers, or more.
	crowdedOdds = 8
	// barrierPrefix begins the IDs of the caller's barriers.
	barrierPrefix = "generated-"
	// anyMemberOdds sends one request in this many to a random member instead of the leader.
	anyMemberOdds = 8
	// unallocatedOdds puts one safe point or barrier in this many into the far future.
	unallocatedOdds = 8
	// UnknownID exceeds the ID of every store and PD member.
	UnknownID = 1<<62 - 1
)

// PDCaller sends PD requests of every kind with generated fields, and checks the responses against
// a model. PD trusts the requests of stores, so a forged one would corrupt its view. Such requests,
// and those that the nemesis must know of, are sent only in forms that PD must reject.
type PDCaller struct {
	// env is the run that the caller belongs to.
	env Env
	pdModel
	// undo lists requests that revert the changes made so far.
	undo []*ordealpb.PDRequest
}

// NewPDCaller returns a caller that has made no changes yet.
func NewPDCaller(env Env) *PDCaller {
	return &PDCaller{env: env, pdModel: pdModel{mergesConfigured: env.Merging}}
}

// Run sends requests from p, which must run on cluster.ProbeNode, until the run has stopped its
// clients or has failed. Some changes to PD may remain afterward; see Undo.
func (c *PDCaller) Run(p world.Proc) {
	gen := apigen.New(apigen.Swarm(p.Rand().Uint64()), c.pools(p)...)
	undone := 0     // the number of requests in c.undo that a leader has responded to
	served := false // whether a leader responded to the last request
	for n := 1; !c.env.Stopped() && !c.env.Violated(); n++ {
		p.Sleep(pdCallEvery)
		// During an outage, only read, because a change without a response weakens the model.
		req := policyRequest(&ordealpb.PolicyRequest{})
		if served {
			req = c.generate(p, gen)
		}
		responded := c.send(p, req)
		served = responded && c.initial != nil
		if !served || n%pdUndoAfter != 0 {
			continue
		}

		for ; undone < len(c.undo); undone++ {
			if responded := c.send(p, c.undo[undone]); !responded {
				break
			}
		}

		// Any node must drop a malformed message.
		nodes := slices.Concat(c.env.Cluster.PDs(), c.env.Cluster.Stores())
		to := xrand.Pick(p.Rand(), nodes...)
		malformed := append(wire.Marshal(req), 0xff)
		c.env.World.Forward(world.Addr{Node: cluster.ProbeNode}, world.Addr{Node: to}, malformed)
	}
}

// pools returns the values of the fields that identify something, or that must be constrained.
func (c *PDCaller) pools(p world.Proc) []apigen.Pool {
	rng := p.Rand()
	// A value that is listed several times is more likely.
	number := func(values ...uint64) uint64 { return xrand.Pick(rng, values...) }
	store := func() uint64 { return uint64(xrand.Pick(rng, c.env.Cluster.Stores()...)) }
	storeID := func() uint64 { return number(store(), store(), c.knownStore(p).GetId(), number(0, UnknownID)) }
	known := func() *metapb.Region { return c.knownRegion(p) }
	// upTo draws numbers on both sides of a limit.
	upTo := func(limit uint64) func() any {
		return func() any { return number(0, 1, 2, rng.Uint64N(limit), limit, limit+1) }
	}
	orUnallocated := func(ts uint64) uint64 {
		if rng.IntN(unallocatedOdds) == 0 {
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
		apigen.Always(`Store\.id|StoreIDs\.ids|store_id|lead_from|from_store|to_store`, func() any { return storeID() }),
		apigen.Always(`region_id|merge_into`, func() any { return known().GetId() }),
		apigen.Always(`region_key|start_key|end_key`, func() any {
			return xrand.Pick(rng, known().GetStartKey(), slices.Concat(known().GetEndKey(), []byte{0}))
		}),
		apigen.Always(`AllocIDRequest\.count`, upTo(idCountMax)),
		apigen.Always(`count`, upTo(timestampCountMax)),
		apigen.Always(`split_count`, upTo(region.SplitKeysMax)),
		apigen.Always(`tolerance_percent`, upTo(tolerancePercentMax)),
		apigen.Always(`milliseconds|hot_bytes`, func() any { return number(0, 1, 100, 1000, pauseMillisMax+1, 1<<40) }),
		apigen.Always(`barrier_id`, func() any {
			return []byte(xrand.Pick(rng, "", barrierPrefix+"a", barrierPrefix+"b", barrierPrefix+"c"))
		}),
		apigen.Always(`ttl_seconds`, func() any { return number(0, 1, 1<<40, 1<<63-1) }),
		apigen.Always(`location_labels`, func() any { return []byte(xrand.Pick(rng, "zone", "rack", "")) }),
		apigen.Always(`PolicyRequest\.(add|remove)|SchedulerPause\.name`, func() any {
			name := xrand.Pick(rng, schedule.Schedulers()...).Name
			// The nemesis owns the schedulers that evict leaders from real stores.
			if name == string(schedule.KindGrantLeader) {
				name = fmt.Sprint(name, "-", store())
			}
			return []byte(name)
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
			return orUnallocated(justBelow + number(0, 1, 2, rng.Uint64N(1<<28), rng.Uint64N(1<<29)))
		}),
	}
}

// knownRegion returns a region from the latest scan, or an empty one.
func (c *PDCaller) knownRegion(p world.Proc) *metapb.Region {
	return xrand.Pick(p.Rand(), append(c.regions, &metapb.Region{})...)
}

// knownStore returns a store from the latest list, or an empty one.
func (c *PDCaller) knownStore(p world.Proc) *metapb.Store {
	return xrand.Pick(p.Rand(), append(c.stores, &metapb.Store{})...)
}

// template returns a request of the same kind as req that PD would accept, if random fields would
// hardly ever yield one. Otherwise it returns nil. Since no mutation adds distinct peers, a few
// templates already have too many.
func (c *PDCaller) template(p world.Proc, req *ordealpb.PDRequest) proto.Message {
	r := proto.CloneOf(c.knownRegion(p))
	r.RegionEpoch = &metapb.RegionEpoch{Version: farFuture, ConfVer: farFuture}
	if p.Rand().IntN(crowdedOdds) == 0 {
		for peers := region.PeersMax + p.Rand().IntN(2); len(r.Peers) < peers; {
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
		known := proto.CloneOf(c.knownStore(p))
		added := &metapb.Store{Id: UnknownID, Address: "generated", Labels: known.GetLabels()}
		return &pdpb.PutStoreRequest{Store: xrand.Pick(p.Rand(), known, known, added)}
	case *ordealpb.PDRequest_Bootstrap:
		store := &metapb.Store{Id: UnknownID, Address: "generated", Labels: c.knownStore(p).GetLabels()}
		peers := []*metapb.Peer{{Id: farFuture, StoreId: UnknownID}}
		first := &metapb.Region{Id: farFuture, RegionEpoch: r.RegionEpoch, Peers: peers}
		return &pdpb.BootstrapRequest{Store: proto.CloneOf(store), Region: first}
	}
	return nil
}

// candidate returns a random request, which may be forbidden.
func (c *PDCaller) candidate(p world.Proc, gen *apigen.Generator) *ordealpb.PDRequest {
	var req *ordealpb.PDRequest
	for range generateTries {
		req = &ordealpb.PDRequest{}
		gen.Fill(p.Rand(), req)
		changesModel := req.GetPolicy() != nil || req.GetSafePoints() != nil
		if changesModel || req.GetOperator() != nil || c.template(p, req) != nil {
			break
		}
	}
	req.PdPacket = nil
	for range mutateTries {
		body := c.template(p, req)
		if body == nil {
			break
		}
		gen.Mutate(p.Rand(), body)
		req = wire.Wrap(req, body)
		if c.classify(req) != forbidden {
			break
		}
	}
	return req
}

// generate returns a request, and records how to undo it.
// It requires that the initial policy is known.
func (c *PDCaller) generate(p world.Proc, gen *apigen.Generator) *ordealpb.PDRequest {
	req := c.candidate(p, gen)
	// Most requests need known stores and regions, so lookups replace the forbidden ones.
	if len(c.stores) == 0 || len(c.regions) == 0 || c.classify(req) == forbidden {
		lookup := xrand.Pick[proto.Message](p.Rand(), &pdpb.GetAllStoresRequest{}, &pdpb.ScanRegionsRequest{})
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
	return policyRequest(undo)
}

// policyRequest wraps req for PD. A request without a change reads the policy.
func policyRequest(req *ordealpb.PolicyRequest) *ordealpb.PDRequest {
	return wire.Wrap(&ordealpb.PDRequest{}, req)
}

// send sends a request and checks the response. It reports whether a leader responded.
func (c *PDCaller) send(p world.Proc, req *ordealpb.PDRequest) bool {
	to := c.env.Cluster.PDLeader()
	// Some requests go to any member, because a deposed leader must not serve stale state.
	if to == 0 || (!c.env.Stopped() && p.Rand().IntN(anyMemberOdds) == 0) {
		to = xrand.Pick(p.Rand(), c.env.Cluster.PDs()...)
	}
	// The response is empty if the outcome is unknown.
	resp, _ := kvclient.ProcCaller(p).CallPD(world.Addr{Node: to}, req, apiCallTimeout)
	c.env.OnCheck()
	if problem := c.step(req, resp); problem != "" {
		c.env.Violate(nil, "%s; request to node %d: {%v}; response: {%v}", problem, to, req, resp)
	}
	return resp.GetBody() != nil
}

// Undo reverts all changes that Run has made. Changes that were already undone are undone again,
// since a delayed call may have overtaken its undo. Undo returns an error if no leader responds to
// a request; the next call then resumes with that request.
func (c *PDCaller) Undo(p world.Proc) error {
	for len(c.undo) > 0 {
		if responded := c.send(p, c.undo[0]); !responded {
			return errors.New("no response from a leader")
		}
		c.undo = c.undo[1:]
	}
	return nil
}
