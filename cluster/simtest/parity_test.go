package simtest

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/state"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/internal/testutil"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/system/kvclient"
	"ordeal/world"
	"ordeal/world/sim"
)

// paritySeeds is the number of seeds per scenario.
var paritySeeds = flag.Int("parity.seeds", testutil.Size(1, 20), "`number` of seeds per TestParity scenario")

// parityScenario is a scenario of TinyKV's GenericTest, described by that function's parameters.
type parityScenario struct {
	name    string
	clients int
	// unreliable drops one message in ten on every link.
	unreliable bool
	// crash crashes all stores at once after each round.
	crash bool
	// partitions splits the stores into two new groups every 0.5 s to 0.7 s.
	partitions bool
	// maxLog is the log length limit in entries, or 0 for the default.
	maxLog uint64
	// confChange adds or removes a random peer of a random region every 0 ms to 200 ms.
	confChange bool
	// split sets a region size so small that regions split constantly.
	split bool
}

// A scenario has one client, parityFew or parityMany.
const parityFew, parityMany = 5, 20

// parityLog is the log length limit of the snapshot scenarios.
const parityLog = 100

// parityScenarios returns the scenarios, with TinyKV's names and in its order.
func parityScenarios() []parityScenario {
	return []parityScenario{
		{name: "Basic2B", clients: 1},
		{name: "Concurrent2B", clients: parityFew},
		{name: "Unreliable2B", clients: parityFew, unreliable: true},
		{name: "ManyPartitionsOneClient2B", clients: 1, partitions: true},
		{name: "ManyPartitionsManyClients2B", clients: parityFew, partitions: true},
		{name: "PersistOneClient2B", clients: 1, crash: true},
		{name: "PersistConcurrent2B", clients: parityFew, crash: true},
		{name: "PersistConcurrentUnreliable2B", clients: parityFew, unreliable: true, crash: true},
		{name: "PersistPartition2B", clients: parityFew, crash: true, partitions: true},
		{name: "PersistPartitionUnreliable2B", clients: parityFew, unreliable: true, crash: true, partitions: true},

		{name: "SnapshotRecover2C", clients: 1, crash: true, maxLog: parityLog},
		{name: "SnapshotRecoverManyClients2C", clients: parityMany, crash: true, maxLog: parityLog},
		{name: "SnapshotUnreliable2C", clients: parityFew, unreliable: true, maxLog: parityLog},
		{name: "SnapshotUnreliableRecover2C", clients: parityFew, unreliable: true, crash: true, maxLog: parityLog},
		{name: "SnapshotUnreliableRecoverConcurrentPartition2C", clients: parityFew, unreliable: true, crash: true,
			partitions: true, maxLog: parityLog},

		{name: "ConfChangeRecover3B", clients: 1, crash: true, confChange: true},
		{name: "ConfChangeRecoverManyClients3B", clients: parityMany, crash: true, confChange: true},
		{name: "ConfChangeUnreliable3B", clients: parityFew, unreliable: true, confChange: true},
		{name: "ConfChangeUnreliableRecover3B", clients: parityFew, unreliable: true, crash: true, confChange: true},
		{
			name:       "ConfChangeSnapshotUnreliableRecover3B",
			clients:    parityFew,
			unreliable: true,
			crash:      true,
			maxLog:     parityLog,
			confChange: true,
		},
		{
			name:       "ConfChangeSnapshotUnreliableRecoverConcurrentPartition3B",
			clients:    parityFew,
			unreliable: true,
			crash:      true,
			partitions: true,
			maxLog:     parityLog,
			confChange: true,
		},

		{name: "SplitRecover3B", clients: 1, crash: true, split: true},
		{name: "SplitRecoverManyClients3B", clients: parityMany, crash: true, split: true},
		{name: "SplitUnreliable3B", clients: parityFew, unreliable: true, split: true},
		{name: "SplitUnreliableRecover3B", clients: parityFew, unreliable: true, crash: true, split: true},
		{name: "SplitConfChangeSnapshotUnreliableRecover3B", clients: parityFew, unreliable: true, crash: true,
			maxLog: parityLog, confChange: true, split: true},
		{name: "SplitConfChangeSnapshotUnreliableRecoverConcurrentPartition3B", clients: parityFew, unreliable: true,
			crash: true, partitions: true, maxLog: parityLog, confChange: true, split: true},
	}
}

// TestParity runs TinyKV's store tests as simulations: `go test -tags=slow ./cluster/simtest
// -run=Parity -parity.seeds=50`. The other tests of its projects 2 and 3 have equivalents in the
// scripts and tests of raft, system/store and pd, whose comments name them.
func TestParity(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	for _, row := range parityScenarios() {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			for seed := range *paritySeeds {
				t.Run(fmt.Sprintf("seed=%d", seed+1), func(t *testing.T) { runParity(t, row, uint64(seed+1)) })
			}
		})
	}
}

// All scenarios use five stores that each hold every region, with the timing of TinyKV's tests.
const (
	parityStores   = 5
	parityTick     = 50 * time.Millisecond
	parityElection = 10
	parityRounds   = 3
	parityRound    = 5 * time.Second
	parityLoss     = 0.1
	// paritySplitBytes is the region size limit in scenarios with splits.
	paritySplitBytes = 300
	// parityCall is the client's timeout for one request.
	parityCall = 100 * time.Millisecond
	// parityNoScheduling keeps PD from undoing the test's membership changes. TinyKV's tests use a
	// mock PD that schedules nothing by itself.
	parityNoScheduling = 24 * time.Hour
	// parityTimeout bounds every wait after the faults have ended.
	parityTimeout = 60 * time.Second
)

// config returns the cluster configuration for a scenario.
func (row parityScenario) config() cluster.Config {
	c := cluster.DefaultConfig()
	c.Stores = parityStores
	c.Replicas = parityStores
	c.Clients = row.clients
	c.Store.TickInterval = parityTick
	c.Store.ElectionTicks = parityElection
	c.Store.RegionSplitBytes = 0
	if row.split {
		c.Store.RegionSplitBytes = paritySplitBytes
	}
	if row.maxLog > 0 {
		c.Store.LogEntriesMax = row.maxLog
	}
	if row.confChange {
		c.PD.ScheduleEvery = parityNoScheduling
	}
	c.Client.CallTimeout = parityCall
	return c
}

// runParity runs a scenario with a seed.
func runParity(t *testing.T, row parityScenario, seed uint64) {
	w := sim.New(sim.Config{Seed: seed, Net: sim.ReliableNet()})
	defer func() { require.NoError(t, w.Close()) }()
	watch := state.NewObserver(w, 1)
	cfg := row.config()
	cfg.Store.Events = watch.Stores
	watch.Invariants.ValuesRepeat = true // clients retry writes
	c, err := clustersim.New(w, cfg)
	require.NoError(t, err)
	r := &parityRun{t: t, row: row, w: w, c: c, watch: watch}
	for id := range row.clients {
		r.clients = append(r.clients, newParityClient(id))
	}
	r.bringUp()
	for range parityRounds {
		r.round()
	}
	r.verify()
	t.Logf("%d regions, %d events, %d operations, %v", len(c.Regions()), w.Events(), r.operations(), w.Now())
}

// bringUp adds peers until the only region is fully replicated, because PD does not schedule in
// every scenario.
func (r *parityRun) bringUp() {
	r.do("setup", func(p world.Proc) {
		for !r.hasAllReplicas() {
			for _, region := range r.c.Regions() {
				for _, s := range r.c.Stores() {
					_ = r.c.AddPeer(p, region.ID, s) // the next iteration retries on failure
				}
			}
			p.Sleep(parityTick)
		}
	})
}

func (r *parityRun) hasAllReplicas() bool {
	regions := r.c.Regions()
	return len(regions) == 1 && len(regions[0].Peers) == parityStores
}

// parityRun is one run of a scenario.
type parityRun struct {
	t       *testing.T
	row     parityScenario
	w       *sim.World
	c       *clustersim.Sim
	watch   *state.Observer
	clients []*parityClient
	// stop ends the clients and faults of a round. busy counts the procs that are still running.
	stop bool
	busy int
}

// start starts a proc that the round waits for.
func (r *parityRun) start(node world.NodeID, name string, f func(world.Proc)) {
	r.busy++
	r.w.Go(node, name, func(p world.Proc) {
		defer func() { r.busy-- }()
		f(p)
	})
}

// await runs the simulation until all procs have finished.
func (r *parityRun) await(what string) {
	require.True(r.t, r.w.RunWhile(func() bool { return r.busy > 0 }, r.w.Now().Add(parityTimeout)),
		"%s: %d procs did not finish within %v", what, r.busy, parityTimeout)
}

// do runs f to completion.
func (r *parityRun) do(name string, f func(world.Proc)) {
	r.start(cluster.SetupNode, name, f)
	r.await(name)
}

// round runs five seconds of load and faults, heals the cluster, optionally crashes all stores, and
// checks that no data is missing.
func (r *parityRun) round() {
	r.stop = false
	if r.row.unreliable {
		net := sim.ReliableNet()
		net.Loss = parityLoss
		r.w.SetNet(net)
	}
	for _, c := range r.clients {
		r.start(cluster.FirstClient+world.NodeID(c.id), fmt.Sprintf("c%d", c.id), func(p world.Proc) { c.work(p, r) })
	}
	if r.row.partitions {
		r.start(cluster.NemesisNode, "partitions", r.partition)
	}
	if r.row.confChange {
		r.start(cluster.NemesisNode, "conf changes", r.changePeers)
	}
	r.w.Run(r.w.Now().Add(parityRound))
	r.stop = true
	r.w.SetNet(sim.ReliableNet())
	r.await("the round")
	if r.row.crash {
		r.crashAll()
	}
	for _, c := range r.clients {
		r.start(cluster.FirstClient+world.NodeID(c.id), fmt.Sprintf("c%d", c.id),
			func(p world.Proc) { c.readBack(p, r) })
	}
	r.await("the final read")
	r.checkLogs()
	require.Zero(r.t, r.watch.Invariants.Count(), "%v", r.watch.Invariants.Violations())
}

// partition repeatedly splits the stores into two random groups. Clients and PD reach both.
func (r *parityRun) partition(p world.Proc) {
	const lastMin, lastSpread = 500 * time.Millisecond, 200 * time.Millisecond
	for !r.stop {
		// Bit i selects the side of the i-th store. The masks that would leave a side empty are
		// excluded.
		mask := 1 + p.Rand().Uint64N(1<<parityStores-2)
		cut := catalog.Partition{
			First: fault.Stores(mask), Second: fault.Selector{Kind: fault.SelectRest},
			PD: fault.SideBoth, Clients: fault.SideBoth,
		}
		_, err := nemesis.Apply(p, r.c, cut)
		require.NoError(r.t, err)
		r.pause(p, lastMin+time.Duration(p.Rand().Int64N(int64(lastSpread))))
		r.c.HealNetwork()
	}
}

// pause sleeps, but not past the end of the round.
func (r *parityRun) pause(p world.Proc, d time.Duration) {
	for end := p.Now().Add(d); !r.stop && p.Now() < end; {
		p.Sleep(min(end.Sub(p.Now()), parityTick))
	}
}

// changePeers repeatedly picks a random region and store, and adds a peer there or removes the
// existing one unless it is the last.
func (r *parityRun) changePeers(p world.Proc) {
	const pauseMax = 200 * time.Millisecond
	for !r.stop {
		regions := r.c.Regions()
		stores := r.c.Stores()
		region := regions[p.Rand().IntN(len(regions))]
		store := stores[p.Rand().IntN(len(stores))]
		holds := false
		for _, peer := range region.Peers {
			holds = holds || peer.Store == store
		}
		// Requests may fail or time out during partitions and message loss.
		switch {
		case !holds:
			_ = r.c.AddPeer(p, region.ID, store)
		case len(region.Peers) > 1:
			_ = r.c.RemovePeer(p, region.ID, store)
		}
		p.Sleep(time.Duration(p.Rand().Int64N(int64(pauseMax))))
	}
}

// crashAll crashes all stores at once, which loses their unsynced writes, and restarts them.
func (r *parityRun) crashAll() {
	for _, s := range r.c.Stores() {
		_, err := r.c.Crash(s)
		require.NoError(r.t, err)
	}
	for _, s := range r.c.Stores() {
		require.NoError(r.t, r.c.Restart(s))
	}
}

// checkLogs checks that no log is much longer than its bound.
func (r *parityRun) checkLogs() {
	if r.row.maxLog == 0 {
		return
	}
	for _, l := range r.c.Peers(nil) {
		require.LessOrEqual(r.t, l.Applied-l.Truncated, 2*r.row.maxLog, "the log of region %d on s%d is too long",
			l.Region.GetId(), l.Store)
	}
}

// verify checks the final state of the cluster and the clients' history.
func (r *parityRun) verify() {
	if r.row.split {
		require.NotEmpty(r.t, r.c.Regions()[0].End, "the first region was never split")
	}
	require.True(r.t, r.w.RunWhile(func() bool { return !r.isQuiescent() }, r.w.Now().Add(parityTimeout)),
		"replicas have different applied indexes %v after the last round: %+v", parityTimeout, r.c.Replicas())
	r.watch.Invariants.CheckHashes(r.c.Replicas())
	require.Zero(r.t, r.watch.Invariants.Count(), "%v", r.watch.Invariants.Violations())
	var recs []*checker.Recorder
	for _, c := range r.clients {
		recs = append(recs, c.rec)
	}
	result := checker.Check(checker.Merge(recs...), checker.Options{})
	require.Equal(r.t, checker.OK, result.Verdict, "%v", result.Reasons)
}

// isQuiescent reports whether all members of each region have the same applied index.
func (r *parityRun) isQuiescent() bool {
	type place struct {
		region uint64
		store  world.NodeID
	}
	applied := map[place]uint64{}
	for _, l := range r.c.Peers(nil) {
		applied[place{l.Region.GetId(), l.Store}] = l.Applied
	}
	for _, region := range r.c.Regions() {
		for _, peer := range region.Peers {
			at := applied[place{region.ID, peer.Store}]
			if at == 0 || at != applied[place{region.ID, region.Peers[0].Store}] {
				return false
			}
		}
	}
	return true
}

func (r *parityRun) operations() int {
	n := 0
	for _, c := range r.clients {
		n += c.rec.Len()
	}
	return n
}

const (
	// parityPace is the mean time between operations, across all clients. Regions already split and
	// logs are compacted often enough at this rate.
	parityPace = 4 * time.Millisecond
	// These are the percentages of puts and scans. The remaining operations read any client's key,
	// which TinyKV's clients never do.
	parityPutPct, parityScanPct = 45, 45
	// parityScanLimit exceeds the number of keys that a client writes.
	parityScanLimit = 1 << 20
)

// parityClient writes each of its own keys once, and reads all of them back.
type parityClient struct {
	id  int
	rec *checker.Recorder
	// cl is the client for the current round.
	cl *kvclient.Client
	// written holds the values in key order. A scan must return exactly these.
	written []string
}

func newParityClient(id int) *parityClient {
	return &parityClient{id: id, rec: checker.NewRecorder(id)}
}

func (c *parityClient) key(n int) string { return fmt.Sprintf("%d %08d", c.id, n) }

// work runs random operations until the round is over.
func (c *parityClient) work(p world.Proc, r *parityRun) {
	c.cl = r.c.Client(p)
	for !r.stop {
		switch n := p.Rand().IntN(100); {
		case n < parityPutPct:
			c.put(p)
		case n < parityPutPct+parityScanPct:
			c.scan(p, r)
		default:
			c.get(p, r)
		}
		p.Sleep(time.Duration(p.Rand().Int64N(2 * int64(parityPace) * int64(r.row.clients))))
	}
}

// readBack verifies all of the client's keys after the faults have ended.
func (c *parityClient) readBack(p world.Proc, r *parityRun) {
	c.cl = r.c.Client(p)
	c.scan(p, r)
}

// put writes the next key, retrying until the write is acknowledged. Retries are idempotent because
// the key only ever gets this value, so the history records a single operation.
func (c *parityClient) put(p world.Proc) {
	key, value := c.key(len(c.written)), fmt.Sprintf("x %d %d y", c.id, len(c.written))
	op := c.rec.Begin(checker.Op{Kind: checker.Put, Key: key, Value: value}, p.Now())
	for {
		_, err := c.cl.Put([]byte(key), []byte(value))
		if err == nil {
			break
		}
		p.Sleep(parityTick)
	}
	c.rec.End(op, checker.Ok, p.Now())
	c.written = append(c.written, value)
}

// scan reads all of this client's keys, retrying on errors, and compares them with its writes.
func (c *parityClient) scan(p world.Proc, r *parityRun) {
	start := c.key(0)
	end := fmt.Sprintf("%d 99999999", c.id)
	for {
		op := c.rec.Begin(checker.Op{Kind: checker.Scan, Start: start, End: end}, p.Now())
		pairs, _, err := c.cl.Scan([]byte(start), []byte(end), parityScanLimit)
		if err != nil {
			c.rec.End(op, checker.Failed, p.Now())
			p.Sleep(parityTick)
			continue
		}
		var all strings.Builder
		for _, kv := range pairs {
			all.Write(kv.GetValue())
			op.Pairs = append(op.Pairs, checker.KV{Key: string(kv.GetKey()), Value: string(kv.GetValue())})
		}
		c.rec.End(op, checker.Ok, p.Now())
		require.Equal(r.t, strings.Join(c.written, ""), all.String(), "client %d scans its own keys", c.id)
		return
	}
}

// get reads a key that some client has just written or is about to write. Only the history checker
// can verify the result.
func (c *parityClient) get(p world.Proc, r *parityRun) {
	const recent = 4
	other := r.clients[p.Rand().IntN(len(r.clients))]
	key := other.key(max(0, len(other.written)-p.Rand().IntN(recent)))
	op := c.rec.Begin(checker.Op{Kind: checker.Get, Key: key}, p.Now())
	value, found, _, err := c.cl.Get([]byte(key))
	if err != nil {
		c.rec.End(op, checker.Failed, p.Now())
		return
	}
	op.Found, op.Read = found, string(value)
	c.rec.End(op, checker.Ok, p.Now())
}
