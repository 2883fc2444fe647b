package simtest

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster"
	"ordeal/cluster/apigen"
	"ordeal/cluster/apimodel"
	"ordeal/cluster/simrpc"
	"ordeal/internal/event"
	"ordeal/internal/proto/errorpb"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// Workloads behave like applications, so they use a small part of the API. An additional client
// therefore generates calls of every kind with arbitrary fields, and compares each response with a
// model. It sends them to stores directly, through TiKV's protocol, or through package kvclient.
//
// The client is the only user of its keys. A write with an unknown outcome may take effect at any
// later time, so the client then abandons its keys and begins a new generation of them.

var checkAPI = phaseCheck("response differs from the model",
	"For a single client, a store rejects exactly the invalid calls and answers the others as a reference model does.")

const (
	// generationCallsMax is the maximum number of calls per generation.
	generationCallsMax = 80
	// candidatesMax is the maximum number of candidates for one call.
	candidatesMax = 8
	// apiCallTimeout is the timeout of one call.
	apiCallTimeout = 300 * time.Millisecond
	// After healing, the client makes healedCalls calls in each of three regions, for at most
	// healedCallsTimeout in total.
	healedCalls, healedCallsTimeout = 60, 30 * time.Second
	// apiSplitsMax is the number of splits that the client may request during the faults.
	apiSplitsMax = 2
	// ownCall is a timestamp that no transaction has. It marks the client's calls in resolved_locks.
	ownCall = 1
)

// frequentCalls lists the calls that the others depend on or that reveal the most, indexed like
// apiClient.kinds.
var frequentCalls = map[bool][]wire.Call{
	false: {&kvrpcpb.RawBatchPutRequest{}, &kvrpcpb.RawScanRequest{}},
	true:  {&kvrpcpb.PrewriteRequest{}, &kvrpcpb.CommitRequest{}},
}

// apiClient generates calls and checks their responses.
type apiClient struct {
	*run
	p   world.Proc
	cl  *kvclient.Client
	app *simrpc.App
	gen *apigen.Generator
	// kinds lists the raw and the transactional calls, indexed by whether they are transactional.
	kinds map[bool][]wire.Kind
	// region is the region of the key focus, or nil if it must be looked up.
	region *metapb.Region
	leader *metapb.Peer
	// splits is the number of splits that the client may still request, and values counts the
	// generated values.
	splits, values int
	// call is the call that is being generated. Only a hostile call gets invalid values on purpose.
	call    wire.Call
	hostile bool
	generation
}

// generation is the state of one set of keys.
type generation struct {
	prefix string
	model  *apimodel.Model
	// library is set if the calls use package kvclient.
	library bool
	// Most calls use the key focus and the start timestamp startTS, so that they build on each other.
	focus   string
	startTS uint64
	// timestamps holds the generation's timestamps from PD, in order.
	timestamps []uint64
	// disturbed is set once another client has sent a command for one of the keys, which it does to
	// resolve a lock.
	disturbed bool
	// snapshots holds the model at each of the timestamps.
	snapshots []*apimodel.Model
}

func (r *run) newAPIClient(p world.Proc) *apiClient {
	c := &apiClient{run: r, p: p, cl: r.cluster.Client(p), kinds: map[bool][]wire.Kind{},
		app: r.cluster.NewApp(cluster.ProbeNode, p.Rand().Uint64(), r.knobs.rpcFaults, r.Stopped)}
	c.gen = apigen.New(p.Rand(), c.pools()...)
	r.observer.stores.TxnApplied.On(func(e event.TxnApplied) {
		if !slices.Contains(e.Request.(wire.Call).GetContext().GetResolvedLocks(), ownCall) {
			c.disturbed = c.disturbed || slices.ContainsFunc(mvcc.Keys(e.Request), func(k []byte) bool { return strings.HasPrefix(string(k), c.prefix) })
		}
	})
	for _, k := range wire.Kinds {
		if txn := !strings.HasPrefix(k.Method, "Raw"); k.Method != "" && k.Method != "SplitRegion" {
			c.kinds[txn] = append(c.kinds[txn], k)
		}
	}
	return c
}

// callAPIDuringFaults starts a client whose keys lie outside of the workload's. They can lie after them
// only in a transactional cluster, because raw workloads scan to the end of the key space. Raw
// workloads check the common calls themselves, so most of their runs omit the client.
func (r *run) callAPIDuringFaults() {
	rng, base, pauseMax := r.cfg.rand(0xa91), "a", 60*time.Millisecond
	if r.Load.Transactions {
		base, pauseMax = apigen.OneOf(rng, "a", "z"), 20*time.Millisecond
	}
	if !r.cfg.allowsProductionValues() || !r.Load.Transactions && rng.IntN(3) > 0 {
		return
	}
	r.GoTracked(cluster.ProbeNode, "api", func(p world.Proc) {
		c := r.newAPIClient(p)
		if slices.Contains(r.cfg.Nemesis, "split") {
			c.splits = apiSplitsMax
		}
		c.runGenerations(base, func() bool {
			p.Sleep(time.Duration(rng.Int64N(int64(pauseMax))))
			return !r.Stopped()
		})
	})
}

// callHealedAPI makes calls in the first, the last and a random one of regions.
func (r *run) callHealedAPI(p world.Proc, regions []nemesis.Region) {
	c, deadline := r.newAPIClient(p), p.Now().Add(healedCallsTimeout)
	for i, g := range []nemesis.Region{regions[0], regions[len(regions)-1], apigen.OneOf(p.Rand(), regions...)} {
		// Delayed deletions may still hit the keys that were used during the faults.
		if base, n := r.cluster.FirstKey(g)+fmt.Sprint(i), 0; !strings.Contains(base, apimodel.Marker) {
			c.runGenerations(base, func() bool { n++; return n <= healedCalls && p.Now() < deadline })
		}
	}
}

// runGenerations makes calls on keys that begin with base, as long as proceed returns true.
func (c *apiClient) runGenerations(base string, proceed func() bool) {
	base += apimodel.Marker
	for n, txn := 0, c.Load.Transactions; proceed() && !c.Violated(); n++ {
		c.generation = generation{prefix: fmt.Sprintf("%s%04d/", base, n), library: c.oneIn(3)}
		c.model = apimodel.New(c.prefix, txn && !c.library)
		for calls := 1; c.step() && calls < generationCallsMax && proceed(); calls++ {
		}
		// If this fails, the next generation tries again.
		_, _, _ = c.keyValues().DeleteRange([]byte(base), []byte(c.prefix+"\xff"))
	}
}

func (c *apiClient) oneIn(n int) bool { return c.p.Rand().IntN(n) == 0 }

// step makes one call, and reports whether the model is still accurate.
func (c *apiClient) step() bool {
	if c.hostile = c.oneIn(4); c.focus == "" || c.oneIn(5) {
		c.focus = c.ownKey()
	}
	if c.Load.Transactions && !c.advanceTime() || !c.library && !c.locate() {
		return true
	}
	if c.generate(); c.library {
		return c.callLibrary()
	}
	return c.callStore()
}

// generate generates the next call. Most random calls do nothing, so it often picks the candidate
// for which the model predicts the greatest effect.
func (c *apiClient) generate() {
	// A few calls are for the API that the cluster does not serve.
	txn := !c.library && c.Load.Transactions != c.oneIn(40)
	kind := apigen.OneOf(c.p.Rand(), c.kinds[txn]...).Call
	if c.oneIn(3) {
		kind = apigen.OneOf(c.p.Rand(), frequentCalls[txn]...).ProtoReflect().Type()
	}
	var best wire.Call
	for i, most := 0, math.MinInt; i == 0 || i < candidatesMax && !c.hostile && (most <= 0 || apimodel.IsRead(best)); i++ {
		c.call = kind.New().Interface().(wire.Call)
		c.gen.Fill(c.call)
		if r, ok := c.call.(*kvrpcpb.PrewriteRequest); ok && len(r.PessimisticActions) > 0 && !c.hostile {
			r.PessimisticActions = slices.Repeat(r.PessimisticActions, len(r.Mutations))[:len(r.Mutations)]
		}
		if effect := c.model.Step(c.call, c.span(), false).Effect(); effect > most {
			best, most = c.call, effect
		}
		if c.oneIn(candidatesMax) {
			break
		}
	}
	c.call = best
}

// advanceTime occasionally obtains a timestamp and switches to another transaction. It reports
// whether there is a transaction.
func (c *apiClient) advanceTime() bool {
	if c.startTS == 0 || c.oneIn(8) {
		c.startTS = c.recentTimestamp()
	} else if !c.oneIn(8) {
		return true
	}
	if ts, err := c.cl.Timestamp(); err == nil {
		c.timestamps, c.snapshots = append(c.timestamps, ts), append(c.snapshots, c.model)
	}
	return c.startTS != 0
}

// locate looks up the region of the focus key if necessary, occasionally after splitting it there,
// and reports whether the region is known.
func (c *apiClient) locate() bool {
	key := []byte(c.focus)
	if c.Load.Transactions {
		key = mvcc.Encode(key)
	}
	if c.region != nil && region.Contains(c.region, key) && c.splits > 0 && c.oneIn(generationCallsMax) {
		c.splits--
		split := &kvrpcpb.SplitRegionRequest{SplitKeys: [][]byte{[]byte(c.focus)}, IsRawKv: !c.Load.Transactions,
			Context: &kvrpcpb.Context{RegionId: c.region.GetId(), RegionEpoch: c.region.GetRegionEpoch(), Peer: c.leader}}
		_, _ = c.app.Invoke(world.NodeID(c.leader.GetStoreId()), split, apiCallTimeout)
	}
	if c.region == nil || !region.Contains(c.region, key) {
		c.region, c.leader, _ = c.cl.LocateRegion(key) // the region is nil on error
	}
	if c.leader == nil {
		c.region = nil
	}
	return c.region != nil
}

// span returns the range of the current region, or all keys for package kvclient.
func (c *apiClient) span() apimodel.Span {
	if c.library {
		return apimodel.Span{}
	}
	return apimodel.Span{Start: string(c.cluster.UserKey(c.region.GetStartKey())), End: string(c.cluster.UserKey(c.region.GetEndKey()))}
}

// address fills in the context of the call, and reports whether it is deliberately wrong.
func (c *apiClient) address(rpc bool) (wrong bool) {
	ctx, peer := c.call.GetContext(), c.leader
	if ctx.ReplicaRead && (c.hostile || apimodel.IsRead(c.call)) {
		peer = apigen.OneOf(c.p.Rand(), c.region.GetPeers()...)
	}
	ctx.RegionId, ctx.RegionEpoch, ctx.Peer, ctx.ClusterId = c.region.GetId(), proto.CloneOf(c.region.GetRegionEpoch()), proto.CloneOf(peer), 0
	ctx.ResolvedLocks = append(ctx.ResolvedLocks, ownCall)
	switch n := c.p.Rand().IntN(12); {
	case !c.hostile:
		return false
	case n == 0:
		ctx.RegionEpoch.Version--
	case n == 1:
		ctx.RegionEpoch.Version += farFuture
	case n == 2:
		ctx.Peer.Id += farFuture
	case n == 3 && rpc:
		ctx.ClusterId = farFuture
	default:
		return false
	}
	return true
}

// callStore sends the call to a store, and reports whether the model is still accurate.
func (c *apiClient) callStore() bool {
	caller := apigen.OneOf(c.p.Rand(), kvclient.ProcCaller(c.p), nil) // nil selects TiKV's protocol
	switch c.call.(type) {
	case *kvrpcpb.RawBatchDeleteRequest, *kvrpcpb.RawGetKeyTTLRequest, *kvrpcpb.RawChecksumRequest:
		caller = nil // only TiKV's protocol has these calls
	}
	step := c.model.Step(c.call, c.span(), c.address(caller == nil))
	if step.Forbidden {
		return true
	}
	to, rejection, more := world.NodeID(c.call.GetContext().GetPeer().GetStoreId()), "", false
	var got proto.Message
	if caller == nil {
		got, _ = c.app.Invoke(to, c.call, apiCallTimeout)
	} else if resp, err := caller.CallStore(world.Addr{Node: to}, c.call, apiCallTimeout); err == nil {
		got, rejection, more = wire.Inner(resp), resp.GetError(), resp.GetMore()
	}
	if got == nil {
		c.region = nil
		return apimodel.IsRead(c.call)
	}
	regionErr := got.(interface{ GetRegionError() *errorpb.Error }).GetRegionError()
	accurate := c.check(step, got, rejection, more)
	if hint := regionErr.GetNotLeader().GetLeader(); hint != nil {
		c.leader = hint
	} else if regionErr != nil {
		c.region = nil
	}
	return accurate && (regionErr == nil || region.IsDefinite(regionErr) || apimodel.IsRead(c.call))
}

// check compares a response with the model, and reports whether the model is still accurate.
func (c *apiClient) check(step *apimodel.Step, got proto.Message, rejection string, more bool) bool {
	c.countChecks(checkAPI, 1)
	executed, err := step.Check(got, rejection, more)
	if err != nil && (c.library || !c.disturbed && !c.mayBeCollected()) {
		to := "kvclient"
		if !c.library {
			to = region.Format(c.region)
		}
		c.violate(checkAPI, "%s {%.500v} to %s: %v", c.call.ProtoReflect().Descriptor().Name(), c.call, to, err)
	}
	if executed {
		c.model = step.Next
	}
	return err == nil && (executed || !step.InParts)
}

// mayBeCollected reports whether garbage collection may have ended one of the generation's
// transactions, which the model does not predict.
func (c *apiClient) mayBeCollected() bool {
	if !c.Load.Transactions {
		return false
	}
	points, err := c.cl.SafePoints(nil, nil)
	return err != nil || points.GetTxnSafePoint() >= c.timestamps[0]
}
