package nats

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"ordeal/harness/calls"
	"ordeal/internal/apigen"
	"ordeal/internal/xrand"
	"ordeal/servers"
)

const (
	// generatedPrefix starts the names of generated streams and consumers.
	generatedPrefix = "GEN"
	// streamsMax is the number of generated streams in use. With few, operations meet often.
	streamsMax = 3
	// quietStreamsMax replaces streamsMax for a quiet turn that can use none of the existing streams.
	quietStreamsMax = 4 * streamsMax
	// consumersMax is the number of generated consumers in use on each stream.
	consumersMax = 2
	// One run in plainOdds has no operations, which leaves the servers to the workload.
	plainOdds = 5
	// One in strictOdds of the other runs is strict; see generator.strict.
	strictOdds = 3
	// callTimeout bounds an operation during the faults. A group without a leader does not respond.
	callTimeout = time.Second
)

// generator generates streams and consumers, and the calls that use them. It has no model of the
// server: it only remembers what it has requested, and keeps a ledger of the responses.
type generator struct {
	// clients holds the connections of the operations.
	clients servers.ClientPool[*client]
	// stores lists the servers.
	stores []*servers.Node
	// replicas is the highest replication factor.
	replicas int
	// storeBytes is the storage limit of each server, or 0 if it is out of reach.
	storeBytes int
	// swarm selects the features of the run; see uses.
	swarm apigen.Swarm
	// strict is set if the run neither removes messages, nor changes the rules for storing them, nor
	// gives up a stream. Any one of those features excuses missing or repeated messages, and there are
	// so many that a random half nearly always has one.
	strict bool

	// mu guards the fields below and all records. It is never held during I/O.
	mu sync.Mutex
	// minor is the minor version of the first server that responded, or 0 until then.
	minor int
	// numbered is the last number given to a stream, consumer or message.
	numbered int
	// streams lists the streams that may exist, oldest first.
	streams []*streamRecord
}

// NewGenerator implements servers.Generated.
func (a *adapter) NewGenerator(stores []*servers.Node, r *rand.Rand) servers.Generator {
	if r.IntN(plainOdds) == 0 {
		return nil
	}
	g := newGenerator(stores, r.Uint64())
	g.clients.Dial = a.Dial
	return g
}

// newGenerator returns a generator without streams.
func newGenerator(stores []*servers.Node, swarm uint64) *generator {
	return &generator{
		stores:     stores,
		replicas:   min(replicasMax, len(stores)),
		storeBytes: storeLimit(stores[0]),
		swarm:      apigen.Swarm(swarm),
		strict:     swarm%strictOdds == 0,
	}
}

// call is an operation whose parameters have been chosen.
type call struct {
	// parameters describes the request.
	parameters string
	// valid is set if a healthy cluster with enough storage must accept the request.
	valid bool
	// do performs the call without the generator's lock.
	do func(ctx context.Context, c *client) error
}

// kind is a kind of operation.
type kind struct {
	// name identifies the kind in reports, and in the selection of features for a run.
	name string
	// since is the first minor version of NATS 2 that has the call, or 0 for all.
	since int
	// weight is the relative frequency among the kinds that apply.
	weight int
	// common is set if all runs use the kind.
	common bool
	// variant is the fault variant that the call amounts to, or "" if it is no fault.
	variant string
	// applies reports whether the objects that the call needs exist.
	applies func(d *draw) bool
	// choose chooses the parameters.
	choose func(d *draw) call
}

// kinds lists all kinds of operations.
var kinds = slices.Concat(streamKinds, messageKinds, consumerKinds)

// Next implements servers.Generator.
func (g *generator) Next(ctx context.Context, turn servers.Turn) (servers.Operation, error) {
	if err := g.learnVersion(ctx, turn.Node); err != nil {
		return servers.Operation{}, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	d := g.newDraw(turn)
	var candidates []*kind
	for i, k := range kinds {
		isAllowed := k.variant == "" || turn.Step.Allows(k.variant)
		if isAllowed && k.since <= g.minor && (k.common || g.uses(k.name)) && k.applies(d) {
			candidates = append(candidates, slices.Repeat([]*kind{&kinds[i]}, k.weight)...)
		}
	}
	if len(candidates) == 0 {
		return servers.Operation{}, calls.ErrNoCall
	}
	k := xrand.Pick(turn.Rand, candidates...)
	chosen := k.choose(d)
	op := servers.Operation{
		Name:       k.name,
		Parameters: chosen.parameters,
		Objects:    d.objects(),
		Variant:    k.variant,
		Valid:      chosen.valid && g.storeBytes == 0,
		Suspends:   g.storeBytes > 0, // generated streams may use up the storage
		Do:         func(ctx context.Context) error { return g.withClient(ctx, turn.Node, chosen.do) },
	}
	if !turn.Quiet {
		op.Timeout = callTimeout
	}
	return op, nil
}

// newDraw chooses the stream and the consumer of a turn. A quiet turn avoids those that may lack a
// quorum, because a request without a response weakens the quiet checks.
func (g *generator) newDraw(turn servers.Turn) *draw {
	d := &draw{generator: g, Turn: turn}
	streams := slices.DeleteFunc(g.live(), func(s *streamRecord) bool {
		switch {
		case !s.created:
			return true
		case !turn.Quiet:
			return false
		case d.degraded():
			return !g.isUsable(s) || s.thin
		default:
			// The views are compared without Restore, so no update may race with copied messages.
			return !g.isUsable(s) || s.isFed()
		}
	})
	if len(streams) == 0 {
		return d
	}
	d.stream = xrand.Pick(turn.Rand, streams...)
	if len(d.stream.consumers) > 0 {
		d.consumer = xrand.Pick(turn.Rand, d.stream.consumers...)
	}
	return d
}

// objects returns the name of the turn's stream, if it has one.
func (d *draw) objects() []string {
	if d.stream == nil {
		return nil
	}
	return []string{d.stream.name}
}

// degraded reports whether the turn is a quiet one in which a store is down.
func (d *draw) degraded() bool {
	return d.Quiet && slices.ContainsFunc(d.stores, func(n *servers.Node) bool { return !n.Up() })
}

// learnVersion sets g.minor unless it is set.
func (g *generator) learnVersion(ctx context.Context, n *servers.Node) error {
	known := false
	g.locked(func() { known = g.minor != 0 })
	if known {
		return nil
	}
	return g.withClient(ctx, n, func(ctx context.Context, c *client) error {
		return c.do(ctx, func() error {
			g.locked(func() { g.minor = c.minorVersion() })
			return nil
		})
	})
}

// locked calls f with g.mu held.
func (g *generator) locked(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
}

// nextNumber returns a number that is unique in the run. g.mu must be held.
func (g *generator) nextNumber() int {
	g.numbered++
	return g.numbered
}

// withClient calls f with a client of n that nothing else uses meanwhile.
func (g *generator) withClient(ctx context.Context, n *servers.Node, f func(context.Context, *client) error) error {
	return g.clients.With(ctx, n, func(c *client) error { return f(ctx, c) })
}

// Close implements servers.Generator.
func (g *generator) Close() { g.clients.Close() }

// request returns a call that sends one request to the JetStream API. in may be nil. Unless done is
// nil, it receives the outcome, with the generator's lock held.
func (g *generator) request(to string, in any, done func(err error)) call {
	return call{
		parameters: describe(to, in),
		do: func(ctx context.Context, c *client) error {
			err := classify(c.callJSON(ctx, to, in, nil))
			if done != nil {
				g.locked(func() { done(err) })
			}
			return err
		},
	}
}

// validIf returns the call with the given validity.
func (c call) validIf(valid bool) call {
	c.valid = valid
	return c
}

// describe returns a subject and a request as text.
func describe(to string, in any) string {
	if in == nil {
		return to
	}
	return to + " " + encode(in)
}

// encode returns a generated or decoded value as JSON, with sorted keys.
func encode(value any) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // keeps the wildcard ">" readable
	if err := encoder.Encode(value); err != nil {
		panic(fmt.Sprintf("nats: encode %v: %v", value, err))
	}
	return strings.TrimSpace(text.String())
}
