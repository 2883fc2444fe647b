package apiclient

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster"
	"ordeal/cluster/internal/apimodel"
	"ordeal/cluster/internal/simrpc"
	"ordeal/internal/apigen"
	"ordeal/internal/event"
	"ordeal/internal/proto/errorpb"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/internal/xrand"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/world"
)

const (
	// generationCallsMax is the maximum number of calls per generation.
	generationCallsMax = 80
	// candidatesMax is the maximum number of candidates for one call.
	candidatesMax = 8
	// apiCallTimeout is the timeout of one call.
	apiCallTimeout = 300 * time.Millisecond
	// farFuture exceeds every version and peer ID of a run, and is not the cluster's ID.
	farFuture = 1 << 30
	// ownCall is a timestamp that no transaction has. It marks the client's calls in
	// resolved_locks.
	ownCall = 1
)

// The client makes each of these choices with probability 1/N, where N is the constant.
const (
	// libraryOdds applies to a generation whose calls use package kvclient.
	libraryOdds = 3
	// hostileOdds applies to a call that may get invalid values.
	hostileOdds = 4
	// refocusOdds applies to a change of the focus key before a call.
	refocusOdds = 5
	// otherAPIOdds applies to a call of the API that the cluster does not serve.
	otherAPIOdds = 40
	// frequentOdds applies to the choice of a call from frequentCalls.
	frequentOdds = 3
	// switchTxnOdds applies to a switch to another transaction before a call.
	switchTxnOdds = 8
	// timestampOdds applies to a new timestamp before a call that continues its transaction.
	timestampOdds = 8
	// misaddressOdds applies to each of the ways in which a hostile call may be misaddressed.
	misaddressOdds = 12
	// onePhaseOdds applies to a prewrite that requests one-phase commit.
	onePhaseOdds = 4
	// repeatOdds applies to the repetition of an earlier write of a transaction, as by a retry.
	repeatOdds = 8
	// oversizeOdds applies to an otherwise valid prewrite that exceeds a limit on whole requests.
	oversizeOdds = 100
	// wrongOpOdds applies to an otherwise valid call with an unsupported operation in one mutation.
	wrongOpOdds = 12
)

// Client generates calls of the key-value API and checks their responses. It sends them to stores
// directly, through TiKV's protocol, or through package kvclient. Only the proc that was passed to
// New may use it.
//
// The client is the only user of its keys. A write with an unknown outcome may take effect at any
// later time, so the client then abandons its keys and begins a new generation of them.
type Client struct {
	// env is the run that the client belongs to.
	env Env
	// p makes the calls, and supplies all random numbers.
	p world.Proc
	// cl performs library calls, and queries PD for regions and timestamps.
	cl *kvclient.Client
	// app sends calls through TiKV's protocol.
	app *simrpc.App
	// gen fills in the fields of calls; see pools.
	gen *apigen.Generator
	// rawKinds lists the calls of the raw API.
	rawKinds []wire.Kind
	// txnKinds lists the calls of the transactional API.
	txnKinds []wire.Kind
	// region is the region of the key focus, or nil if it must be looked up.
	region *metapb.Region
	// leader is the last known leader of region.
	leader *metapb.Peer
	// splits is the number of splits that the client may still request.
	splits int
	// values counts the generated values, which makes them unique.
	values int
	// refusals lists the results of apimodel.Step.Refusal for the calls generated so far.
	refusals []string
	// call is the call that is being generated.
	call wire.Call
	// hostile is true if call may get invalid values on purpose.
	hostile bool
	generation
}

// generation is the state of one set of keys.
type generation struct {
	// prefix begins every key of the generation.
	prefix string
	// model holds the expected data under prefix.
	model *apimodel.Model
	// library is set if the calls use package kvclient.
	library bool
	// focus is the key that most calls use, so that they build on each other.
	focus string
	// startTS is the start timestamp that most transactional calls use, or 0 if there is none yet.
	startTS uint64
	// timestamps holds the generation's timestamps from PD, in order.
	timestamps []uint64
	// disturbed is set once another client has sent a command for one of the keys, which it does to
	// resolve a lock.
	disturbed bool
	// snapshots holds the model at each of the timestamps.
	snapshots []*apimodel.Model
	// executed holds the calls that a store has executed, at most generationCallsMax.
	executed []executedCall
}

// New returns a client that runs in p, on cluster.ProbeNode. In addition to its other calls, the
// client requests at most splits region splits.
func New(p world.Proc, env Env, splits int) *Client {
	c := &Client{
		env:    env,
		p:      p,
		cl:     env.Cluster.InterruptibleClient(p),
		app:    env.Cluster.NewApp(cluster.ProbeNode, p.Rand().Uint64(), env.StreamFaults, env.Stopped),
		splits: splits,
	}
	c.gen = apigen.New(apigen.Swarm(p.Rand().Uint64()), c.pools()...)
	env.StoreEvents.TxnApplied.On(c.onTxnApplied)
	for _, k := range wire.Kinds {
		switch {
		case k.Method == "" || k.Method == "SplitRegion":
		// These are not calls of the key-value API.
		case strings.HasPrefix(k.Method, "Raw"):
			c.rawKinds = append(c.rawKinds, k)
		default:
			c.txnKinds = append(c.txnKinds, k)
		}
	}
	return c
}

// onTxnApplied notices the commands of other clients that touch the generation's keys.
func (c *Client) onTxnApplied(e event.TxnApplied) {
	if slices.Contains(e.Request.(wire.Call).GetContext().GetResolvedLocks(), ownCall) {
		return
	}
	isOwn := func(key []byte) bool { return strings.HasPrefix(string(key), c.prefix) }
	if slices.ContainsFunc(mvcc.Keys(e.Request), isOwn) {
		c.disturbed = true
	}
}

// Run makes calls on keys that begin with base, as long as proceed returns true.
// The client calls proceed before each call, so proceed may also sleep to pace it. Once proceed has
// returned false, it must keep doing so. No other client may write keys that begin with base
// followed by apimodel.Marker.
func (c *Client) Run(base string, proceed func() bool) {
	base += apimodel.Marker
	for n := 0; proceed() && !c.env.Violated(); n++ {
		c.generation = generation{
			prefix:  fmt.Sprintf("%s%04d/", base, n),
			library: xrand.OneIn(c.p.Rand(), libraryOdds),
		}
		c.model = apimodel.New(c.prefix, c.env.Transactions && !c.library)
		for calls := 1; ; calls++ {
			accurate := c.step()
			resolvedByOthers := c.disturbed && !c.library
			if !accurate || resolvedByOthers || calls >= generationCallsMax || !proceed() {
				break
			}
		}
		// Delete the keys of all generations so far. If this fails, the next generation tries
		// again.
		_, _, _ = c.keyValues().DeleteRange([]byte(base), []byte(c.prefix+"\xff"))
	}
}

// step makes one call, and reports whether the model is still accurate.
func (c *Client) step() bool {
	if probe := c.model.Probe(); probe != nil {
		c.hostile = false
		c.focus = string(probe.StartKey)
		c.call = probe
		return !c.locate() || c.callStore()
	}

	c.hostile = xrand.OneIn(c.p.Rand(), hostileOdds)
	if c.focus == "" || xrand.OneIn(c.p.Rand(), refocusOdds) {
		c.focus = c.ownKey()
	}
	if c.env.Transactions && !c.advanceTime() {
		return true
	}
	if !c.library && !c.locate() {
		return true
	}
	c.generate()
	if c.library {
		return c.callLibrary()
	}
	return c.callStore()
}

// advanceTime occasionally obtains a timestamp and switches to another transaction. It reports
// whether there is a transaction.
func (c *Client) advanceTime() bool {
	if c.startTS == 0 || xrand.OneIn(c.p.Rand(), switchTxnOdds) {
		c.startTS = c.recentTimestamp()
	} else if !xrand.OneIn(c.p.Rand(), timestampOdds) {
		return true
	}
	if ts, err := c.cl.Timestamp(); err == nil {
		if err := c.model.CheckTimestamp(ts); err != nil && c.isPredictable() {
			c.env.Violate(nil, "%v", err)
		}
		c.timestamps = append(c.timestamps, ts)
		c.snapshots = append(c.snapshots, c.model)
	}
	return c.startTS != 0
}

// locate looks up the region of the focus key if necessary, occasionally after splitting it there,
// and reports whether the region is known.
func (c *Client) locate() bool {
	key := []byte(c.focus)
	if c.env.Transactions {
		key = mvcc.Encode(key)
	}
	cached := c.region != nil && region.Contains(c.region, key)
	if cached && c.splits > 0 && xrand.OneIn(c.p.Rand(), generationCallsMax) {
		c.splitAtFocus()
	}
	if !cached {
		c.region, c.leader, _ = c.cl.LocateRegion(key) // the region is nil on error
	}
	if c.leader == nil {
		c.region = nil
	}
	return c.region != nil
}

// splitAtFocus requests a split of the current region at the focus key. It keeps the cached region,
// so that the following call may have a stale epoch.
func (c *Client) splitAtFocus() {
	c.splits--
	split := &kvrpcpb.SplitRegionRequest{
		Context: &kvrpcpb.Context{
			RegionId:    c.region.GetId(),
			RegionEpoch: c.region.GetRegionEpoch(),
			Peer:        c.leader,
		},
		SplitKeys: [][]byte{[]byte(c.focus)},
		IsRawKv:   !c.env.Transactions,
	}
	// Any outcome is allowed.
	_, _ = c.app.Invoke(world.NodeID(c.leader.GetStoreId()), split, apiCallTimeout)
}

// span returns the range of the current region, or all keys for package kvclient.
func (c *Client) span() apimodel.Span {
	if c.library {
		return apimodel.Span{}
	}
	return apimodel.Span{
		Start: string(c.env.Cluster.UserKey(c.region.GetStartKey())),
		End:   string(c.env.Cluster.UserKey(c.region.GetEndKey())),
	}
}

// address fills in the context of the call, and reports whether it is deliberately wrong.
// rpc is true if the call uses TiKV's protocol. A hostile call may get a stale or future version,
// an unknown peer or, with that protocol, another cluster's ID. A store must reject each of these.
func (c *Client) address(rpc bool) (wrong bool) {
	ctx := c.call.GetContext()
	peer := c.leader
	if ctx.ReplicaRead && (c.hostile || apimodel.IsRead(c.call)) {
		peer = xrand.Pick(c.p.Rand(), c.region.GetPeers()...)
	}
	ctx.RegionId = c.region.GetId()
	ctx.RegionEpoch = proto.CloneOf(c.region.GetRegionEpoch())
	ctx.Peer = proto.CloneOf(peer)
	ctx.ClusterId = 0
	ctx.ResolvedLocks = append(ctx.ResolvedLocks, ownCall)

	n := c.p.Rand().IntN(misaddressOdds)
	switch {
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
func (c *Client) callStore() bool {
	caller := xrand.Pick(c.p.Rand(), kvclient.ProcCaller(c.p), nil) // nil selects TiKV's protocol
	switch c.call.(type) {
	case *kvrpcpb.RawBatchDeleteRequest, *kvrpcpb.RawGetKeyTTLRequest, *kvrpcpb.RawChecksumRequest:
		caller = nil // only TiKV's protocol has these calls
	}
	misaddressed := c.address(caller == nil)
	step := c.model.Step(c.call, c.span(), misaddressed)
	if step.Forbidden {
		return true
	}

	to := world.NodeID(c.call.GetContext().GetPeer().GetStoreId())
	var got proto.Message // nil if no response arrives
	var rejection string
	var more bool
	if caller == nil {
		got, _ = c.app.Invoke(to, c.call, apiCallTimeout)
	} else {
		resp, err := caller.CallStore(world.Addr{Node: to}, c.call, apiCallTimeout)
		if err == nil {
			got = wire.Inner(resp)
			rejection = resp.GetError()
			more = resp.GetMore()
		}
	}
	// Without a response, a write may still take effect at any time.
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
	outcomeKnown := regionErr == nil || region.IsDefinite(regionErr)
	return accurate && (outcomeKnown || apimodel.IsRead(c.call))
}

// check compares a response with the model, and reports whether the model is still accurate.
func (c *Client) check(step *apimodel.Step, got proto.Message, rejection string, more bool) bool {
	c.env.OnCheck()
	executed, err := step.Check(got, rejection, more)
	if err != nil && c.isPredictable() {
		c.violate(step, err)
	}
	if executed {
		c.model = step.Next
		c.executed = append(c.executed, executedCall{at: c.p.Now(), call: c.call, step: step})
	}
	return err == nil && (executed || !step.InParts)
}

// isPredictable reports whether the model must predict the current call. A direct call cannot be
// predicted once another client or garbage collection has ended one of the generation's
// transactions. The generation then ends without a violation. isPredictable may call PD.
func (c *Client) isPredictable() bool {
	if c.library {
		return true
	}
	return !c.disturbed && !c.mayBeCollected()
}

// mayBeCollected reports whether garbage collection may have ended one of the generation's
// transactions, which the model does not predict.
func (c *Client) mayBeCollected() bool {
	if !c.env.Transactions {
		return false
	}
	points, err := c.cl.SafePoints(nil, nil)
	return err != nil || points.GetTxnSafePoint() >= c.timestamps[0]
}
