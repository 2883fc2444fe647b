package workloads_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/workloads"
	"ordeal/workloads/internal/groups"
	"ordeal/workloads/internal/keyspace"
	"ordeal/world"
	"ordeal/world/sim"
)

// eventSpan is the Attention.Span of an attended run.
const eventSpan = time.Second

// attendedRun runs clients that share an Attention against a memoryStore.
type attendedRun struct {
	t         *testing.T
	w         *sim.World
	load      workloads.Workload
	store     *memoryStore
	attention *workloads.Attention
	// parked holds the clients that are in Attention.Sleep.
	parked []world.Proc
	// clients holds the clients of the latest call of start.
	clients []*routedClient
	// suspended is the result of Ctx.Suspended.
	suspended bool
}

// routedClient is a Routable client of a memoryStore.
type routedClient struct {
	memoryClient
	rec *checker.Recorder
	// routes holds the routes by the index of the first operation that follows them.
	routes  map[int]workloads.Route
	stopped bool
}

func (c *routedClient) Route(r workloads.Route) { c.routes[c.rec.Len()] = r }

// routedOp is an operation with the route that applied to it.
type routedOp struct {
	*checker.Op
	route workloads.Route
}

// newAttendedRun returns a run of the named workload without clients.
func newAttendedRun(t *testing.T, name string) *attendedRun {
	load, err := workloads.ByName(name)
	require.NoError(t, err)
	r := &attendedRun{t: t, w: sim.New(sim.Config{Seed: 1}), load: load, store: &memoryStore{data: mapKV{}}}
	t.Cleanup(func() { require.NoError(t, r.w.Close()) })
	r.attention = &workloads.Attention{
		Span: eventSpan,
		Sleep: func(p world.Proc, d time.Duration) {
			r.parked = append(r.parked, p)
			r.w.Park(d)
			r.parked = slices.DeleteFunc(r.parked, func(other world.Proc) bool { return other == p })
		},
		Wake: func() {
			for _, p := range r.parked {
				r.w.Wake(p)
			}
		},
	}
	return r
}

// start starts new clients with the given keys, and stops the previous ones.
func (r *attendedRun) start(keys *workloads.KeySet) {
	for _, c := range r.clients {
		c.stopped = true
	}
	r.advance(10 * time.Second)
	r.clients = nil
	for id := range clients {
		c := &routedClient{rec: checker.NewRecorder(id), routes: map[int]workloads.Route{}}
		r.clients = append(r.clients, c)
		r.w.Go(world.NodeID(1+id), "client", func(p world.Proc) {
			c.memoryClient = r.store.Client(p, id).(memoryClient)
			r.load.Client(&workloads.Ctx{
				Proc: p, Client: c, Rec: c.rec, ID: id, Clients: clients, Rand: p.Rand(), Keys: keys,
				Knobs: workloads.Knobs{Regions: regions}, Model: r.load.Model, Attention: r.attention,
				Stop:      func() bool { return c.stopped },
				Suspended: func() bool { return r.suspended },
				Fail:      func(_ checker.Property, format string, args ...any) { r.t.Errorf(format, args...) },
			})
		})
	}
}

// startCalm starts clients that do nothing but follow their Attention.
func (r *attendedRun) startCalm() {
	r.attention.Calm(1e6 * time.Hour)
	r.start(workloads.NewKeySet())
	r.advance(time.Second)
}

// advance lets time pass, and returns the operations that were invoked meanwhile, client by client.
func (r *attendedRun) advance(d time.Duration) (ops []routedOp) {
	began := r.w.Now()
	r.w.Run(began.Add(d))
	for _, c := range r.clients {
		var route workloads.Route
		for i, op := range c.rec.Since(0) {
			if next, changed := c.routes[i]; changed {
				route = next
			}
			if op.Invoke >= began {
				ops = append(ops, routedOp{Op: op, route: route})
			}
		}
	}
	return ops
}

func isWrite(op routedOp) bool { return op.Kind != checker.Get && op.Kind != checker.Scan }

// movingKeys is a spot whose keys move from node 1 to node 2.
var movingKeys = workloads.Spot{Keys: world.KeyRange{Start: "k40", End: "k60"}, Nodes: []world.NodeID{1, 2}}

func TestTurnFollowsAnEventAtOnce(t *testing.T) {
	t.Parallel()
	r := newAttendedRun(t, "register")
	r.startCalm()
	require.Empty(t, r.advance(time.Second))

	event := r.w.Now()
	r.attention.Attract(event, movingKeys, false /* done */)
	ops := r.advance(10 * eventSpan)
	require.Equal(t, 2, xslices.Count(ops, func(op routedOp) bool { return op.Invoke == event }))
	require.True(t, slices.ContainsFunc(ops, func(op routedOp) bool { return op.Invoke.Sub(event) > eventSpan/20 }))
	for _, op := range ops {
		require.True(t, movingKeys.Keys.Contains(op.Key), op.Key)
	}
	require.Empty(t, r.advance(10*eventSpan), "the event no longer attracts clients")
}

func TestTurnWritesAtTheNewOwnerAndReadsAtBoth(t *testing.T) {
	t.Parallel()
	const events = 50
	r := newAttendedRun(t, "register")
	r.startCalm()
	writesAt, readsAt := map[world.NodeID]int{}, map[world.NodeID]int{}
	for range events {
		event := r.w.Now()
		r.attention.Attract(event, movingKeys, true /* done */)
		ops := r.advance(10 * eventSpan)
		for i, op := range ops {
			require.Equal(t, op.Key, op.route.Key)
			if op.Invoke != event {
				continue
			}
			read := ops[i+1]
			if isWrite(read) { // the write of a chained key may take two calls
				require.Equal(t, checker.CAS, op.Kind)
				require.Equal(t, op.route, read.route)
				read = ops[i+2]
			}
			require.True(t, isWrite(op))
			require.Equal(t, checker.Get, read.Kind)
			require.Equal(t, op.Key, read.Key)
			writesAt[op.route.Node]++
			readsAt[read.route.Node]++
		}
	}
	require.Greater(t, writesAt[2], writesAt[0]+writesAt[1])
	require.Len(t, readsAt, 3, "reads go to either node, or follow the cache")
}

func TestReadOnlyVisitWritesOnlyAfterAChange(t *testing.T) {
	t.Parallel()
	r := newAttendedRun(t, "register")
	r.startCalm()
	leave := r.attention.Visit(r.w.Now(), movingKeys, 50*time.Millisecond, true /* readOnly */)
	r.attention.Attract(r.w.Now(), movingKeys, false /* done */)
	ops := r.advance(3 * eventSpan)
	require.Greater(t, len(ops), 20)
	require.False(t, slices.ContainsFunc(ops, isWrite))

	r.attention.Attract(r.w.Now(), movingKeys, true /* done */)
	require.True(t, slices.ContainsFunc(r.advance(3*eventSpan), isWrite))

	leave()
	r.advance(10 * eventSpan)
	require.Empty(t, r.advance(10*eventSpan))
}

func TestSampleEndsWithItsFirstSuccess(t *testing.T) {
	t.Parallel()
	r := newAttendedRun(t, "scan")
	r.startCalm()
	r.attention.Sample(r.w.Now(), movingKeys)
	ops := r.advance(10 * eventSpan)
	require.Equal(t, 1, xslices.Count(ops, func(op routedOp) bool { return op.Outcome == checker.Ok }))
	require.False(t, slices.ContainsFunc(ops, isWrite))
}

func TestSuspendedClientsTakeNoTurns(t *testing.T) {
	t.Parallel()
	r := newAttendedRun(t, "register")
	r.startCalm()
	r.suspended = true
	r.attention.Visit(r.w.Now(), movingKeys, 50*time.Millisecond, false /* readOnly */)
	require.Empty(t, r.advance(eventSpan))
	r.suspended = false
	require.NotEmpty(t, r.advance(eventSpan))
}

// inventKeys runs a workload, and then attracts its clients to an empty range behind each key, and to one
// that is far from all. It returns the keys that they have used before, and those that they have invented.
func inventKeys(t *testing.T, name string) (ordinary, invented []string) {
	r := newAttendedRun(t, name)
	keys := workloads.NewKeySet()
	r.start(keys)
	r.advance(20 * time.Second)
	r.attention.Calm(1e6 * time.Hour)
	r.advance(10 * time.Second)
	ordinary = slices.Clone(keys.Used())
	for _, key := range append(ordinary[:len(ordinary):len(ordinary)], "k10z") {
		empty := workloads.Spot{Keys: world.KeyRange{Start: key + "+", End: key + ","}}
		r.attention.Attract(r.w.Now(), empty, true /* done */)
		r.advance(eventSpan / 10)
	}
	invented = keys.Used()[len(ordinary):]
	require.NotEmpty(t, invented)
	return ordinary, invented
}

func TestInventedKeysStayOutOfGroups(t *testing.T) {
	t.Parallel()
	ordinary, invented := inventKeys(t, "batch")
	for _, member := range ordinary {
		group := groups.Of(member)
		for _, key := range invented {
			require.True(t, !strings.HasPrefix(key, group.Prefix) || slices.Contains(group.All(), key), key)
		}
	}
}

func TestInventedKeysStayOutOfRangeDeletions(t *testing.T) {
	t.Parallel()
	ordinary, invented := inventKeys(t, "scan")
	tempted := false
	for _, w := range keyspace.Windows(regions) {
		ends := w.BoundaryKeys()
		tempted = tempted || slices.Contains(ordinary, ends[0])
		for _, key := range invented {
			require.False(t, ends[0] < key && key < ends[1], key)
		}
	}
	require.True(t, tempted, "some spot must lie in the range of a deletion")
}

func TestClientsAfterLossUseNoEarlierKey(t *testing.T) {
	t.Parallel()
	for _, name := range workloads.ForStore() {
		r := newAttendedRun(t, name)
		if !r.load.IsKeyValue() {
			continue
		}
		keys := workloads.NewKeySet()
		r.attention.Attract(r.w.Now().Add(10*time.Second), movingKeys, true /* done */)
		r.start(keys)
		r.advance(3 * time.Second)
		r.start(workloads.NewKeySet().AfterLoss()) // which waits until the first clients have stopped
		require.Empty(t, r.advance(3*time.Second), "%s: after a loss, clients need a spot", name)

		fresh := keys.AfterLoss()
		r.start(fresh)
		for _, spot := range []workloads.Spot{movingKeys, {Keys: workloads.KeyRange()}} {
			r.attention.Visit(r.w.Now(), spot, 50*time.Millisecond, false /* readOnly */)
		}
		ops := r.advance(3 * time.Second)
		require.NotEmpty(t, ops, name)
		for _, earlier := range keys.Used() {
			require.NotContains(t, fresh.Used(), earlier, name)
			for _, op := range ops {
				covers := op.Kind == checker.Scan && world.KeyRange{Start: op.Start, End: op.End}.Contains(earlier)
				require.False(t, covers || op.Key == earlier, "%s: %v", name, op.Op)
			}
		}
	}
}

func TestSharedPauseLeavesTheFirstOperation(t *testing.T) {
	t.Parallel()
	c := newCtx(&minimalKV{data: map[string]string{}})
	c.Rand = rand.New(rand.NewPCG(1, 1))
	c.Knobs = workloads.Knobs{PauseEvery: time.Minute, PauseFor: time.Minute}
	c.Attention = &workloads.Attention{Span: eventSpan}
	c.Stop = func() bool { return c.Proc.Now() >= world.Time(time.Second) }
	w, err := workloads.ByName("register")
	require.NoError(t, err)
	w.Client(c)
	require.Equal(t, 1, c.Rec.Len())
}
