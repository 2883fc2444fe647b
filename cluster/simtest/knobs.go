package simtest

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/pd/schedule"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world/sim"
)

// knobs are the settings that the seed draws beside the schedule: the quality of network and disks, and the sizes and
// timeouts of the cluster.
type knobs struct {
	net         sim.NetConfig
	disk        sim.DiskConfig
	traffic     workloads.Knobs
	logEntries  uint64
	splitBytes  uint64
	snapshots   snapshotKnobs
	hibernate   hibernateKnobs
	tick        time.Duration
	turn        time.Duration
	callTimeout time.Duration
	// opTimeout is how long clients retry an operation, 0 for the client's default.
	opTimeout time.Duration
	sizes     sizes
	// began is the time since 1970 at which the run begins, for PD's timestamps.
	began time.Duration
	// burst slows clients down between faults.
	burst bool
	// leases says that leaders answer reads by lease; drift is the difference between clocks, which the stores know.
	leases bool
	drift  float64
	// readFrom is the kind of replica that each client reads from.
	readFrom []kvclient.ReadFrom
	pd       pdKnobs
	pdGroup  pdGroupKnobs
	buffers  buffers
	front    frontKnobs
	// trafficInterval is the time over which leaders count traffic for PD.
	trafficInterval time.Duration
}

// drifts are the values of drift. Real clocks are much better, but a lease that ignores drift fails sooner with a
// large one.
var drifts = []float64{0, 0.05, 0.3, 1, 1, 1}

// A store's tick is drawn between tickMin and tickMax; an election takes ten to twenty ticks. An actor's turn is
// drawn from turnMin, doubled up to three times; the timeout of calls from callTimeoutMin, doubled up to four times.
const (
	turnMin        = 50 * time.Microsecond
	callTimeoutMin = 60 * time.Millisecond
	// In every other run clients have a short timeout: opTimeoutMin, doubled up to four times.
	opTimeoutMin = 100 * time.Millisecond
	tickMin      = 15 * time.Millisecond
	tickMax      = 100 * time.Millisecond
	// lateMax is the longest delay of a duplicated message.
	lateMax = 4 * time.Second
)

func drawKnobs(cfg Config) knobs {
	rng := rand.New(rand.NewPCG(cfg.draws(), 0x0b5e55ed))
	k := knobs{net: sim.DefaultNet(), disk: sim.DefaultDisk(), trafficInterval: time.Second}
	// One run in three has a bad network, one in three slow disks.
	if rng.IntN(3) == 0 {
		k.net.Loss = rng.Float64() * 0.05
		k.net.Duplicate = rng.Float64() * 0.05
		k.net.Reorder = rng.Float64() * 0.2
		// Duplicates may arrive after elections and snapshots that came in between.
		k.net.Late = lateMax >> rng.IntN(9)
	}
	if rng.IntN(3) == 0 {
		k.disk.SyncMax = time.Duration(1+rng.IntN(20)) * time.Millisecond
		k.disk.Stall = rng.Float64() * 0.01
	}
	k.logEntries = 16 << rng.IntN(5)
	k.splitBytes = 0
	// Short call timeouts make more requests in a slow cluster, and more writes of unknown outcome.
	k.callTimeout = callTimeoutMin << rng.IntN(5)
	// How long an actor gathers work before a turn: short turns interleave more, long ones batch more.
	k.turn = turnMin << rng.IntN(4)
	if cfg.Workload == "churn" {
		k.splitBytes = 16 << 10 << rng.IntN(3)
	}
	// Faults last equally long in fast and in slow clusters: some runs elect ten leaders in one fault, some none.
	k.tick = time.Duration(float64(tickMin) * math.Pow(float64(tickMax)/float64(tickMin), rng.Float64()))
	// Hot keys find bugs, but porcupine's time grows exponentially with the clients of one key: more clients get more
	// keys.
	k.traffic = workloads.Knobs{Regions: cfg.Regions, HotKeys: max(8+rng.IntN(25), cfg.Clients)}
	if n := drawHotKeys(cfg); n > 0 {
		k.traffic.HotKeys = n
	}
	if rng.IntN(2) == 0 {
		k.traffic.ThinkMax = time.Duration(1+rng.IntN(10)) * time.Millisecond
	}
	k.drawReads(rng, cfg.Clients)
	k.burst = drawBurst(cfg)
	k.opTimeout = drawOpTimeout(cfg.draws())
	k.snapshots = drawSnapshots(cfg.draws())
	k.snapshots.slowDown(cfg)
	k.sizes = drawSizes(cfg)
	k.pdGroup = drawPDGroup(cfg.draws())
	k.buffers = drawBuffers(cfg.draws(), cfg.Regions)
	k.front = drawFront(cfg)
	k.lateSnapshots(cfg)
	defaults := drawProduction(cfg)
	k.useProduction(defaults)
	k.hibernate = drawHibernate(cfg.draws(), k.tick, defaults)
	k.useDefaults(cfg)
	if cfg.Regions > manyRegions {
		k.limitForManyRegions()
	}
	if k.pd = defaultPD(); !defaults.keeps() {
		k.pd = drawPD(cfg.draws(), k.tick)
		k.pd.takeSizes(cfg.draws(), &k)
	}
	if cfg.Workload == "churn" && !k.splitsSmall() {
		k.snapshots.keepUp()
	}
	if cfg.Join > 0 {
		k.limitForJoin()
	}
	k.traffic.PauseEvery, k.traffic.PauseFor = k.hibernate.pauseEvery, k.hibernate.napFor
	k.traffic.PageBytes = k.sizes.scanBytes
	return k
}

// fullLoadOdds: in one run of so many, clients work at full speed all the time.
const fullLoadOdds = 8

// drawBurst leaves them at full speed also without faults, in large runs, and in those that tests have written down.
func drawBurst(cfg Config) bool {
	rng := rand.New(rand.NewPCG(cfg.draws(), 0x2054))
	return rng.IntN(fullLoadOdds) > 0 && len(cfg.Nemesis) > 0 && cfg.Regions <= manyRegions && cfg.Join == 0 &&
		slices.Contains(cfg.Defaults, drawnValue)
}

// drawOpTimeout returns how long clients retry an operation. With a short timeout they must often report that nothing
// was executed, which clients with unlimited time rarely do.
func drawOpTimeout(seed uint64) time.Duration {
	rng := rand.New(rand.NewPCG(seed, 0x9a71e))
	if rng.IntN(2) == 0 {
		return 0
	}
	return opTimeoutMin << rng.IntN(5)
}

// drawHotKeys returns the number of keys that all clients share, 0 in most runs: only a few keys make several
// operations of one turn hit the same key. It has a random stream of its own, so that runs without a crowd stay as
// they are.
func drawHotKeys(cfg Config) int {
	rng := rand.New(rand.NewPCG(cfg.draws(), 0xc20fd))
	if rng.IntN(crowdEvery) > 0 || cfg.Clients > crowdClientsMax || cfg.Regions > manyRegions {
		return 0
	}
	return 1 + rng.IntN(crowdKeysMax)
}

// One run in crowdEvery has a crowd, on at most crowdKeysMax keys, unless it has more than crowdClientsMax clients.
const crowdEvery, crowdKeysMax, crowdClientsMax = 5, 4, 16

// manyRegions is the number of regions beyond which a run needs special knobs.
const manyRegions = 256

// manyTickMin is the shortest tick of stores with many regions, manyWaitingMin the least number of calls that may
// wait in one of them: one at a time, visiting thousands of regions would take too long.
const (
	manyTickMin    = 50 * time.Millisecond
	manyWaitingMin = probersMax
)

// limitForManyRegions changes knobs that would make a run with thousands of regions take hours, or merge the regions
// away: unused regions always hibernate; ticks are not short, since each one costs something for every awake region;
// calls may wait; and stores do not merge empty regions, which all are at first.
func (k *knobs) limitForManyRegions() {
	k.tick = max(k.tick, manyTickMin)
	k.hibernate.ticks = max(k.hibernate.ticks, 1)
	k.sizes.waitingMax = max(k.sizes.waitingMax, manyWaitingMin)
	k.sizes.mergeBytes = 0
	k.buffers = defaultBuffers()
}

// limitForJoin lets only faults change the number of regions, and PD balance nothing but counts: moves are counted,
// and any other rule is a reason for more of them.
func (k *knobs) limitForJoin() {
	k.splitBytes, k.sizes.splitKeys, k.sizes.mergeBytes = 0, 0, 0
	k.pd.rules, k.pd.places = schedule.Rules{}, nil
}

// drawReads draws how reads are answered. In a third of the runs all clients read from leaders, in a third from any
// replica, and in the rest each client has its own way.
func (k *knobs) drawReads(rng *rand.Rand, clients int) {
	k.leases = rng.IntN(2) == 0
	k.drift = drifts[rng.IntN(len(drifts))]
	all := rng.IntN(3)
	k.readFrom = make([]kvclient.ReadFrom, clients)
	for i := range k.readFrom {
		if all == 1 || all == 2 && rng.IntN(2) == 0 {
			k.readFrom[i] = kvclient.AnyReplica
		}
	}
	// In half of the runs some clients only read, from leaders: they notice a deposed leader that goes on answering.
	if rng.IntN(2) == 0 {
		k.traffic.Readers = clients / 4
		for i := range k.traffic.Readers {
			k.readFrom[i] = kvclient.Leader
		}
	}
}

// quietNet loses and reorders nothing: on it a healed cluster must come to rest.
func quietNet() sim.NetConfig {
	n := sim.DefaultNet()
	n.Loss, n.Duplicate, n.Reorder, n.Late = 0, 0, 0, 0
	return n
}

// cluster returns the configuration of the run's cluster.
func (k knobs) cluster(cfg Config) cluster.Config {
	c := cluster.DefaultConfig()
	c.Stores, c.Replicas, c.Clients = cfg.Stores-cfg.Join, cfg.Replicas, cfg.Clients
	c.SplitKeys = workloads.SplitKeys(cfg.Regions)
	c.Store.LogEntriesMax = k.logEntries
	c.Store.RegionSplitBytes = k.splitBytes
	c.Store.TickInterval = k.tick
	c.Store.LeaseReads, c.Store.ClockDrift = k.leases, k.drift
	k.snapshots.configure(&c.Store)
	c.Store.TrafficInterval = k.trafficInterval
	k.sizes.apply(&c.Store)
	k.hibernate.configure(&c.Store)
	k.pd.configure(&c)
	k.pdGroup.configure(&c)
	k.buffers.configure(&c)
	c.PD.Began = k.began
	c.Client = kvclient.Options{CallTimeout: k.callTimeout, OpTimeout: k.opTimeout}
	return c
}
