package apiclient

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/apimodel"
	"ordeal/cluster/simtest/internal/simrpc"
	"ordeal/harness/calls"
	"ordeal/internal/apigen"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xrand"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/world"
)

const (
	// generationTurnsMax is the maximum number of turns per generation.
	generationTurnsMax = 80
	// focusTurns is the mean number of consecutive turns with the same focus key.
	focusTurns = 5
	// ownCall is a timestamp that no transaction has. The client adds it to resolved_locks in each
	// call, where it has no effect, so that onTxnApplied can tell the client's own commands from
	// those of others.
	ownCall = 1
)

// The client makes each of these choices with probability 1/N, where N is the constant.
const (
	// libraryOdds applies to a series of turns whose calls use package kvclient.
	libraryOdds = 3
	// hostileOdds applies to a call that may get invalid values.
	hostileOdds = 4
	// splitOdds applies to a turn that splits the region, as long as the client may request splits.
	splitOdds = 80
	// switchTxnOdds applies to a switch to another transaction before a call.
	switchTxnOdds = 8
	// timestampOdds applies to a new timestamp before a call that continues its transaction.
	timestampOdds = 8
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
	// p makes the calls.
	p world.Proc
	// rand supplies the random numbers of the current turn.
	rand *rand.Rand
	// base begins the prefixes of all generations; see UseKeys.
	base string
	// generations counts the generations so far.
	generations int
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
	// splitsLeft is the number of splits that the client may still request.
	splitsLeft int
	// values counts the generated values, which makes them unique.
	values int
	// refusals lists the results of apimodel.Prediction.Refusal for the calls generated so far.
	refusals []string
	// call is the call that is being generated.
	call wire.Call
	// hostile is true if call may get invalid values on purpose.
	hostile bool
	generation
}

// generation is the state of one set of keys.
type generation struct {
	// prefix begins every key of the generation. It is "" if no generation has begun.
	prefix string
	// turns counts the turns of the generation.
	turns int
	// inaccurate is set once the model may differ from the data of a correct cluster.
	inaccurate bool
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
	// executed holds the calls that a store has executed, at most generationTurnsMax.
	executed []executedCall
}

// New returns a client that runs in p, on cluster.ProbeNode. seed selects the fields that it never
// sets, and the faults of its streams. The client requests at most splits region splits. UseKeys
// must precede its first turn.
func New(p world.Proc, env Env, seed uint64, splits int) *Client {
	c := &Client{
		env:        env,
		p:          p,
		cl:         env.Cluster.InterruptibleClient(p),
		app:        env.Cluster.NewApp(cluster.ProbeNode, seed, env.StreamFaults, env.Stopped),
		splitsLeft: splits,
	}
	c.gen = apigen.New(apigen.Swarm(seed), c.pools()...)
	event.On(&env.StoreEvents.TxnApplied, c.onTxnApplied)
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
	if c.prefix != "" && slices.ContainsFunc(mvcc.Keys(e.Request), isOwn) {
		c.disturbed = true
	}
}

// UseKeys makes the next calls use keys that begin with base. No other client may write keys that
// begin with base followed by apimodel.Marker.
func (c *Client) UseKeys(base string) {
	if base += apimodel.Marker; base != c.base {
		c.DeleteKeys()
		c.base = base
	}
}

// DeleteKeys ends the current generation, if there is one, and makes one attempt to delete the keys
// of all generations with its base. A failure is harmless, because no later generation uses those
// keys.
func (c *Client) DeleteKeys() {
	if c.prefix != "" {
		_, _, _ = c.keyValues().DeleteRange([]byte(c.base), []byte(c.prefix+"\xff"))
	}
	c.generation = generation{}
}

// Next implements calls.Generator.
func (c *Client) Next(turn calls.Turn) (calls.Call, error) {
	c.rand = turn.Rand
	c.continueGeneration(xrand.OneIn(turn.Sticky(generationTurnsMax), libraryOdds))
	if probe := c.model.Probe(); probe != nil {
		c.hostile = false
		c.focus = string(probe.StartKey)
		c.call = probe
		if !c.locate() {
			return calls.Call{}, calls.ErrNoCall
		}
		return c.storeCall()
	}

	c.hostile = xrand.OneIn(c.rand, hostileOdds)
	c.focus = c.prefix + xrand.Pick(turn.Sticky(focusTurns), apiKeys...)
	wantsSplit := xrand.OneIn(c.rand, splitOdds) && c.splitsLeft > 0 && turn.Step.Allows(string(adminSplit))
	if c.env.Transactions {
		if err := c.advanceTime(); err != nil {
			return calls.Call{}, err
		}
	}
	switch {
	case c.library:
		c.generate()
		return c.libraryCall(), nil
	case !c.locate():
		return calls.Call{}, calls.ErrNoCall
	case wantsSplit:
		return c.splitCall(), nil
	}
	c.generate()
	return c.storeCall()
}

// continueGeneration counts a turn, for which it first begins a new generation if necessary.
// library specifies whether the turn's call uses package kvclient.
func (c *Client) continueGeneration(library bool) {
	resolvedByOthers := c.disturbed && !c.library
	isUnknown := c.inaccurate || resolvedByOthers
	isOver := c.turns == generationTurnsMax || c.library != library
	if c.prefix == "" || isUnknown || isOver {
		c.DeleteKeys()
		c.prefix = fmt.Sprintf("%s%04d/", c.base, c.generations)
		c.library = library
		c.model = apimodel.New(c.prefix, c.env.Transactions && !library)
		c.generations++
	}
	c.turns++
}

// advanceTime occasionally obtains a timestamp, and switches to another transaction. Unless it
// returns an error, the generation has a transaction.
func (c *Client) advanceTime() error {
	if len(c.timestamps) == 0 {
		if err := c.addTimestamp(); err != nil {
			return err
		}
	}
	// All choices are made in any state, so that omitting a turn does not shift those of another.
	switches := xrand.OneIn(c.rand, switchTxnOdds) || c.startTS == 0
	advances := xrand.OneIn(c.rand, timestampOdds) || switches
	recent := c.recentTimestamp()
	if switches {
		c.startTS = recent
	}
	if !advances {
		return nil
	}
	if err := c.addTimestamp(); !errors.Is(err, calls.ErrNoCall) {
		return err
	}
	return nil // the earlier timestamps suffice
}

// addTimestamp obtains a timestamp from PD. It returns calls.ErrNoCall if that fails, and a
// violation if the timestamp contradicts the model.
func (c *Client) addTimestamp() error {
	ts, err := c.cl.Timestamp()
	if err != nil {
		return calls.ErrNoCall
	}
	c.timestamps = append(c.timestamps, ts)
	c.snapshots = append(c.snapshots, c.model)
	if err := c.model.CheckTimestamp(ts); err != nil && c.isPredictable() {
		v := c.env.Property.Violation("%v", err)
		v.Concerns.Ranges = []world.KeyRange{{Start: c.prefix, End: c.prefix + "\xff"}}
		return v
	}
	return nil
}

// locate looks up the region of the focus key if necessary, and reports whether the region is
// known.
func (c *Client) locate() bool {
	key := []byte(c.focus)
	if c.env.Transactions {
		key = mvcc.Encode(key)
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
func (c *Client) span() apimodel.Span {
	if c.library {
		return apimodel.Span{}
	}
	return apimodel.Span{
		Start: string(c.env.Cluster.UserKey(c.region.GetStartKey())),
		End:   string(c.env.Cluster.UserKey(c.region.GetEndKey())),
	}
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
