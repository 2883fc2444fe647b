package simtest

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	clustersim "ordeal/cluster/sim"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/event"
	"ordeal/internal/testutil"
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

// TestParity runs TinyKV's store tests as simulations: `go test ./cluster/simtest -run=Parity
// -parity.seeds=50`.
func TestParity(t *testing.T) {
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
	// clients retry writes, so values repeat
	watch.Stores.Wrote = event.Topic[event.Wrote]{}
	// without Wrote events, the expected data is unknown
	watch.Stores.SnapshotBuilt = event.Topic[event.Data]{}
	watch.Stores.SnapshotDataApplied = event.Topic[event.Data]{}
	watch.Stores.Recovered = event.Topic[event.Data]{}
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
