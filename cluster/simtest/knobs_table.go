package simtest

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster/simrpc"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/system/store"
	"ordeal/world/sim"
)

const (
	ms = time.Millisecond
	// tickMin and tickMax bound the tick interval of stores. An election takes 10 to 20 ticks.
	tickMin, tickMax = 15 * ms, 100 * ms
	// With probability 1/contentionOdds, a run has at most contendedKeysMax hot keys. Runs with
	// more than contendedClientsMax clients are exempt.
	contentionOdds, contendedKeysMax, contendedClientsMax = 5, 4, 16
)

// regionBytes is the typical size of a region for each workload.
var regionBytes = map[string]int{"register": 100, "scan": 250, "batch": 500, "churn": 20_000}

// coin generates true or false with equal probability.
var coin = oneOf(true, false)

// table returns all knobs. A row gives the name for -explain, the group for -defaults, the
// production set, the field of k that holds the knob, the generator, and the simplest value if it
// differs from the production value. Rows are applied in order, so a generator can depend on the
// final value of an earlier row. Reordering the rows of a stream changes the run of every seed.
func (k *knobs) table(cfg Config) []knobStream {
	return slices.Concat(k.generalRows(cfg), k.storeRows(cfg), k.pdRows(cfg), k.backgroundRows(cfg))
}

func (k *knobs) generalRows(cfg Config) []knobStream {
	s, t := &k.Store, &k.traffic
	faults, small := len(cfg.Nemesis) > 0, cfg.Regions <= manyRegions
	return []knobStream{
		{0x0b5e55ed, []row{
			knob("net", "net", "", &k.net, randomNet, quietNet()),
			knob("disk", "disk", "", &k.disk, oneIn(3, randomSlowDisk)),
			knob("log-entries", "", "log", &s.LogEntriesMax, doubled[uint64](16, 5)),
			// Short timeouts cause more requests, and more writes with an unknown outcome.
			knob("call-timeout", "", "call-timeout", &k.Client.CallTimeout, doubled(60*ms, 5)),
			// Short steps interleave more, and long ones batch more.
			knob("turn", "", "", &k.turnDelay, doubled(50*time.Microsecond, 4)),
			knob("split-bytes", "", "sizes", &s.RegionSplitBytes,
				when(cfg.Workload == "churn", doubled[uint64](16<<10, 3)), 0),
			// Fault durations do not scale with the tick, so one fault can span ten elections or
			// none.
			knob("tick", "", "tick", &s.TickInterval, randomTick),
			// The checker's running time is exponential in the number of clients per key, so runs
			// with more clients get more keys.
			knob("traffic.hot-keys", "", "", &t.HotKeys,
				func(rng *rand.Rand, _ int) int { return max(8+rng.IntN(25), cfg.Clients) }),
			knob("traffic.think-max", "", "", &t.ThinkMax, oneIn(2, multiple(ms, 10))),
			knob("reads.leases", "reads", "leases", &s.LeaseReads, coin, false),
			// Real clocks drift much less, but a large drift exposes an incorrect lease sooner.
			knob("drift", "clocks", "drift", &s.ClockDrift, oneOf(0, 0.05, 0.3, 1, 1, 1), 0),
			knob("reads.from", "reads", "", &k.readFrom, randomReadFrom),
			// Read-only clients notice a deposed leader that still responds.
			knob("reads.readers", "reads", "", &t.Readers, oneIn(2, fixed(cfg.Clients/4))),
		}},
		// With a short timeout, clients often have to report that an operation was not executed.
		{0x9a71e, []row{knob("reads.op-timeout", "reads", "op-timeout", &k.Client.OpTimeout, randomOpTimeout)}},
		// Without a fixed promise, a lease lasts almost an election timeout.
		{0x1ea5e, []row{knob("reads.lease-promise", "reads", "leases", &s.LeasePromise, fixed(time.Duration(0)), 0)}},
		// Several operations in one step use the same key only if there are very few keys.
		{0xc20fd, []row{knob("traffic.crowd-keys", "", "", &k.contendedKeys,
			when(small && cfg.Clients <= contendedClientsMax, oneIn(contentionOdds, between(1, contendedKeysMax))))}},
		{0x2054, []row{knob("traffic.burst", "", "", &k.burst,
			when(faults && small && cfg.Join == 0 && cfg.allowsProductionValues(),
				func(rng *rand.Rand, _ bool) bool { return rng.IntN(8) > 0 }))}},
		// The other clients call stores directly, and learn the log position of each response.
		{0xf207, []row{
			knob("front.clients", "front", "", &k.rpcClients, when(cfg.allowsProductionValues(),
				oneIn(3, oneOf(cfg.Clients-cfg.Clients/2, cfg.Clients-cfg.Clients/4)))),
			knob("front.faults", "front", "", &k.rpcFaults, when(faults, ifSet(&k.rpcClients, randomStreamFaults))),
		}},
		// Faults start after the bootstrap, so without this knob the bootstrap would always have a
		// reliable network.
		{0x20c6, []row{knob("start-loss", "", "", &k.startLoss,
			when(faults && small, oneIn(4, func(rng *rand.Rand, _ float64) float64 { return rng.Float64() / 2 })))}},
	}
}

func (k *knobs) storeRows(cfg Config) []knobStream {
	s, t := &k.Store, &k.traffic
	churn, plain := cfg.Workload == "churn", cfg.Join == 0 && cfg.Regions <= manyRegions
	return []knobStream{
		// Small chunks and low rates let other events happen while a snapshot is being sent.
		{0x54ea305, []row{
			knob("snapshots.chunk", "", "snapshots", &s.SnapshotChunkBytes, doubled(64, 13)),
			knob("snapshots.window", "", "snapshots", &s.SnapshotWindow, doubled(1, 4)),
			knob("snapshots.sending", "", "snapshots", &s.SnapshotsSendingMax, between(1, 8)),
			knob("snapshots.receiving", "", "snapshots", &s.SnapshotsReceivingMax, between(1, 4)),
			knob("snapshots.rate", "", "snapshots", &s.SnapshotBytesPerTick, oneIn(2, doubled(1<<10, 5))),
			knob("check-ticks", "", "snapshots", &s.ConsistencyCheckTicks, oneIn(2, doubled(8, 5)), 0),
			knob("traffic-interval", "", "traffic", &s.TrafficInterval, fixed(time.Second)),
		}},
		// This knob sets how long the snapshot of a typical region takes, and overrides the
		// snapshot rate. A snapshot can take twice as long as a leader waits before it considers a
		// snapshot lost.
		{0x510b5, []row{knob("snapshots.ticks", "", "snapshots", &k.snapshotTicks,
			when(plain && regionBytes[cfg.Workload] > 0, oneIn(3, between(30, 79))))}},
		{0x1a7e5, []row{knob("snapshots.late", "", "", &k.lateSnapshots, when(plain, oneIn(3, fixed(true))))}},
		{0x51ce5, []row{
			knob("sizes.right-derive", "sizes", "sizes", &s.RightDerive, coin),
			knob("sizes.log-bytes", "sizes", "sizes", &s.LogBytesMax, oneIn(3, doubled[uint64](1<<10, 5))),
			knob("sizes.cache-bytes", "sizes", "sizes", &s.LogCacheBytes, oneIn(2, doubled[uint64](256, 6))),
			knob("sizes.waiting-max", "sizes", "sizes", &s.WaitingMax, oneIn(4, multiple(store.RegionShare, 8))),
			knob("sizes.promote-lag", "sizes", "sizes", &s.PromoteLagMax, oneIn(3, doubled[uint64](1, 6))),
			knob("sizes.check-bytes", "sizes", "sizes", &s.SplitCheckBytesPerTick, doubled(1<<10, 11)),
			knob("sizes.split-keys", "sizes", "sizes", &s.RegionSplitKeys,
				when(churn, oneIn(2, doubled[uint64](32, 3))), 0),
			knob("sizes.merge-bytes", "sizes", "sizes", &s.RegionMergeBytes,
				when(churn, oneIn(2, doubled[uint64](1<<10, 3)))),
			knob("sizes.merge-rest", "sizes", "sizes", &s.MergeRestTicks, ifSet(&s.RegionMergeBytes, between(10, 69))),
			knob("sizes.scan-bytes", "sizes", "sizes", &s.ScanBytesMax, oneIn(3, doubled(1, 9))),
			knob("sizes.measure", "sizes", "sizes", &s.MeasureSizes, fixed(false), false),
		}},
		// Runs almost never reach the production values of these limits.
		{0xb0ffe25, []row{
			knob("buffers.barriers", "buffers", "buffers", &s.BarriersMax, oneIn(8, doubled(2, 4))),
			knob("buffers.ops", "buffers", "buffers", &s.OpsPerEntryMax, oneIn(3, doubled(1, 4))),
			knob("buffers.ops-bytes", "buffers", "buffers", &s.OpsBytesPerEntryMax, oneIn(3, doubled(64, 6))),
			knob("buffers.message-bytes", "buffers", "buffers", &s.Append.MessageBytes, oneIn(3, doubled[uint64](64, 8))),
			knob("buffers.apply-bytes", "buffers", "buffers", &s.Append.ApplyBytes, oneIn(3, doubled[uint64](64, 8))),
			knob("buffers.inflight", "buffers", "buffers", &s.Append.InflightMessages, oneIn(3, doubled(1, 4))),
			knob("buffers.ids", "buffers", "buffers", &k.PD.IDBatch, oneIn(3, doubled[uint64](1, 6))),
			knob("buffers.regions-per-tick", "buffers", "buffers", &k.PD.RegionsPerTick, oneIn(3, doubled(1, 4))),
			knob("buffers.entries", "buffers", "buffers", &s.EntriesInFlightMax, doubled(1, 5)),
			knob("buffers.first-id", "buffers", "buffers", &k.PD.FirstID, oneIn(5, randomHighID)),
		}},
		// With short periods, stores reclaim space between the faults of a run.
		{0x59ace, []row{
			knob("buffers.reclaim-ticks", "buffers", "buffers", &s.ReclaimTicks, oneIn(2, doubled(5, 4))),
			knob("buffers.idle-log", "buffers", "buffers", &s.LogIdleBytes, oneIn(2, doubled[uint64](256, 4))),
		}},
		// Small values find most bugs, because regions hibernate and wake all the time. A region in
		// use never hibernates, so in some runs all clients pause periodically.
		{0x51ee9, []row{
			knob("hibernate.ticks", "hibernate", "hibernate", &s.HibernateTicks, oneOf(0, 1, 1, 2, 3, 5, 10, 20), 0),
			knob("hibernate.report-ticks", "hibernate", "hibernate", &s.HibernateReportTicks, doubled(20, 4), 20),
			knob("hibernate.pause-for", "hibernate", "", &t.PauseFor, ifSet(&s.HibernateTicks, oneIn(2, k.randomPause))),
			knob("hibernate.pause-every", "hibernate", "", &t.PauseEvery, ifSet(&t.PauseFor, k.randomPauseInterval)),
		}},
	}
}

func (k *knobs) pdRows(cfg Config) []knobStream {
	s, p := &k.Store, &k.PD
	// A store is disconnected after 3 to 8 missed heartbeats, and down after up to 4 times as long.
	disconnect := func(rng *rand.Rand, _ time.Duration) time.Duration {
		return max(500*ms, time.Duration((3+rng.IntN(6))*s.StoreHeartbeatTicks)*k.tickFor(cfg))
	}
	down := func(rng *rand.Rand, _ time.Duration) time.Duration {
		return multiple(p.StoreDisconnectAfter, 4)(rng, 0)
	}
	// An operator has up to 4 steps of up to 2 heartbeats each. With less time, PD would repeat
	// some moves forever.
	timeout := func(rng *rand.Rand, _ time.Duration) time.Duration {
		return max(3*time.Second, time.Duration(8*s.RegionHeartbeatTicks)*k.tickFor(cfg)) << rng.IntN(4)
	}
	return []knobStream{
		// PD's log is short, so that a member needs a snapshot after a long outage.
		{0x3e3be75, []row{
			knob("pd.members", "pd", "pd", &k.PDs, oneOf(1, 3, 3, 3), 1),
			knob("pd.tick", "pd", "pd", &p.Tick, doubled(10*ms, 4), 10*ms),
			knob("pd.log-entries", "pd", "pd", &p.LogEntriesMax, doubled[uint64](4, 7)),
		}},
		{0x9dca11, []row{knob("pd.calls", "pd", "pd", &k.pdCalls,
			when(cfg.allowsProductionValues() && len(cfg.Nemesis) > 0 && cfg.Join == 0 && cfg.Regions <= manyRegions, oneOf(true, false, false)))}},
		// With ID 0, PD generates the cluster ID and the stores learn it, as in a real cluster.
		{0xc1d, []row{knob("pd.cluster-id", "pd", "pd", &k.Store.ClusterID, when(cfg.allowsProductionValues(), oneIn(2, fixed[uint64](0))), 1)}},
		// With long timeouts, PD waits until a fault is over. With short timeouts, PD replaces
		// replicas during the fault.
		{0xd21fe2, []row{
			knob("scheduling.short-timeouts", "", "scheduling", &k.shortPDTimeouts, coin),
			knob("scheduling.disconnect", "", "scheduling", &p.StoreDisconnectAfter, ifSet(&k.shortPDTimeouts, disconnect)),
			knob("scheduling.down", "", "scheduling", &p.StoreDownAfter, ifSet(&k.shortPDTimeouts, down)),
			knob("scheduling.operator-timeout", "", "scheduling", &p.OperatorTimeout, oneIn(2, timeout)),
			knob("scheduling.hot-bytes", "", "scheduling", &p.Rules.HotBytes, oneIn(2, doubled[uint64](256, 6))),
			knob("scheduling.joint", "", "scheduling", &k.jointChanges, coin),
			knob("scheduling.zones", "", "scheduling", &k.zones, oneIn(2, between(2, 4))),
			knob("scheduling.racks", "", "scheduling", &k.racks, ifSet(&k.zones, oneIn(2, between(1, 2)))),
		}},
		// With this knob, PD decides when to split and merge regions, and the stores only measure
		// the regions.
		{0x517e5, []row{knob("scheduling.splits", "", "scheduling", &k.pdSplits,
			ifSet(&s.RegionSplitBytes, oneOf(false, true)))}},
		// This knob applies only if neither the stores nor the previous knob merge regions.
		{0x3e26e, []row{knob("sizes.pd-merging", "sizes", "sizes", &k.merging,
			when(cfg.allowsProductionValues() && cfg.Workload == "churn", randomMerging), pd.Merging{})}},
	}
}

// backgroundRows holds the knobs that cut background work into small parts, and those that keep
// clients from repairing its mistakes.
func (k *knobs) backgroundRows(cfg Config) []knobStream {
	s, p := &k.Store, &k.PD
	on := cfg.allowsProductionValues() && cfg.Regions <= fewRegions && cfg.Join == 0
	faults, little := on && len(cfg.Nemesis) > 0, on && cfg.Workload != "churn"
	return []knobStream{{0xbac6, []row{
		knob("gc.interval", "", "", &k.gcInterval, when(on, doubled(50*ms, 3))),
		knob("gc.life-time", "", "", &k.gcLifeTime, oneOf(100*ms, 300*ms, 300*ms, 2*time.Second)),
		knob("gc.finishes", "", "", &k.gcFinishes, oneOf(true, true, false)),
		knob("buffers.garbage-bytes", "buffers", "buffers", &s.GarbageBytesMax, when(on, doubled(256, 8))),
		knob("buffers.merge-bytes", "buffers", "buffers", &s.MergeBytesMax, when(on, oneIn(4, doubled(256, 4)))),
		// A repair restarts the hash of a region several times per second, so regions must be tiny.
		knob("buffers.hash-bytes", "buffers", "buffers", &s.HashBytesPerTick, when(little && cfg.Workload != "txn", oneIn(2, doubled(128, 4)))),
		knob("buffers.split-candidates", "buffers", "buffers", &s.SplitCandidatesMax, when(on, oneIn(2, doubled(8, 3)))),
		knob("buffers.messages", "buffers", "buffers", &s.MessagesPerTurnMax, when(on, oneIn(4, doubled(16, 2)))),
		knob("buffers.votes", "buffers", "buffers", &s.PendingVotesMax, when(on, oneIn(4, between(1, 2)))),
		knob("buffers.inflight-bytes", "buffers", "buffers", &s.Append.InflightBytes, when(on, oneIn(4, doubled[uint64](512, 6)))),
		knob("buffers.uncommitted", "buffers", "buffers", &s.Append.UncommittedBytes, when(on, oneIn(6, doubled[uint64](512, 6)))),
		knob("buffers.reads", "buffers", "buffers", &s.Append.WaitingReads, when(on, oneIn(6, doubled(2, 3)))),
		knob("buffers.flush", "buffers", "buffers", &k.DiskShrink, when(little, oneIn(4, between(1, 3)))),
		knob("pd.log-bytes", "pd", "pd", &p.LogBytesMax, when(on, oneIn(4, doubled[uint64](512, 4)))),
		knob("pd.cache-bytes", "pd", "pd", &p.LogCacheBytes, when(on, oneIn(2, doubled[uint64](64, 4)))),
		knob("pd.region-flush", "pd", "pd", &p.RegionFlushMax, when(little, oneIn(3, between(1, 4)))),
		knob("traffic.impatience", "", "", &k.impatience, when(faults, oneIn(2, doubled(4, 4)))),
		knob("traffic.cold", "", "", &k.cold, when(faults, oneIn(3, fixed(true)))),
	}}}
}

// randomMerging returns merge settings that the regions of a churn run reach.
func randomMerging(rng *rand.Rand, _ pd.Merging) pd.Merging {
	return pd.Merging{
		RegionBytesMax: 1 << 10 << rng.IntN(3),
		RegionKeysMax:  8 << rng.IntN(4),
		SplitInterval:  250 * ms << rng.IntN(4),
		LoadMax:        64 << rng.IntN(6),
	}
}

// randomNet returns an unreliable network in one run in three.
func randomNet(rng *rand.Rand, _ sim.NetConfig) sim.NetConfig {
	n := sim.DefaultNet()
	if rng.IntN(3) == 0 {
		n.Loss, n.Duplicate, n.Reorder = rng.Float64()*0.05, rng.Float64()*0.05, rng.Float64()*0.2
		// a duplicate can arrive after an election or a snapshot
		n.Late = 4 * time.Second >> rng.IntN(9)
	}
	return n
}

func randomSlowDisk(rng *rand.Rand, d sim.DiskConfig) sim.DiskConfig {
	d.SyncMax, d.Stall = multiple(ms, 20)(rng, 0), rng.Float64()*0.01
	return d
}

// randomTick returns a tick interval from a log-uniform distribution.
func randomTick(rng *rand.Rand, _ time.Duration) time.Duration {
	return time.Duration(float64(tickMin) * math.Pow(float64(tickMax)/float64(tickMin), rng.Float64()))
}

// randomOpTimeout returns a short timeout in half of the runs.
func randomOpTimeout(rng *rand.Rand, usual time.Duration) time.Duration {
	return when(rng.IntN(2) == 1, doubled(100*ms, 5))(rng, usual)
}

// randomReadFrom lets no client, every client, or a random half of the clients read from any replica.
func randomReadFrom(rng *rand.Rand, leaders []kvclient.ReadFrom) []kvclient.ReadFrom {
	from, mode := slices.Clone(leaders), rng.IntN(3)
	for i := range from {
		if mode == 1 || mode == 2 && rng.IntN(2) == 0 {
			from[i] = kvclient.AnyReplica
		}
	}
	return from
}

func randomStreamFaults(rng *rand.Rand, _ simrpc.Faults) simrpc.Faults {
	return simrpc.Faults{BreakEvery: 40 << rng.IntN(4), SlowEvery: 50 << rng.IntN(4), SlowMax: 4 * ms << rng.IntN(7)}
}

// randomHighID returns an ID just below 2^16 or 2^32, so that an early split gets the last ID before
// a carry.
func randomHighID(rng *rand.Rand, _ uint64) uint64 {
	return 1<<(16*(1+rng.IntN(2))) - 1 - uint64(rng.IntN(2)*rng.IntN(64))
}

// randomPause returns a pause that is long enough for all regions to hibernate.
func (k *knobs) randomPause(rng *rand.Rand, _ time.Duration) time.Duration {
	return k.ticks(k.Store.HibernateTicks + 2*k.Store.HeartbeatTicks + rng.IntN(2*k.Store.ElectionTicks))
}

func (k *knobs) randomPauseInterval(rng *rand.Rand, _ time.Duration) time.Duration {
	return 2*k.traffic.PauseFor + time.Duration(100+rng.IntN(900))*ms
}
