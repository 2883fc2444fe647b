package knobs

import (
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/pd"
	"ordeal/system/store"
)

const (
	ms = time.Millisecond
	// TickMin is the shortest tick interval of stores. An election takes 10 to 20 ticks.
	TickMin = 15 * ms
	// TickMax is the longest tick interval.
	TickMax = 100 * ms
	// One run in contentionOdds concentrates its clients on very few keys.
	contentionOdds = 5
	// contendedKeysMax bounds the number of hot keys in such a run.
	contendedKeysMax = 4
	// contendedClientsMax is the number of clients above which a run is exempt from contention.
	contendedClientsMax = 16
)

// regionBytes is the typical size of a region for each workload.
var regionBytes = map[string]int{"register": 100, "scan": 250, "batch": 500, "churn": 20_000}

// coin generates true or false with equal probability.
var coin = oneOf(true, false)

// table returns all knobs. A row gives the name for -explain, the group for -defaults, the
// production set, the field of k that holds the knob, the generator, and the simplest value if it
// differs from the production value. Rows are applied in order, so a generator can depend on the
// final value of an earlier row. Reordering the rows of a stream changes the run of every seed.
//
// For example, the row
//
//	knob("buffers.ops", "buffers", "buffers", &s.OpsPerEntryMax, oneIn(3, doubled(1, 4)))
//
// limits an entry to 1, 2, 4 or 8 operations in a third of the runs that generate it, and keeps the
// production value in the others.
func (k *Knobs) table(cfg Params) []knobStream {
	return slices.Concat(k.generalRows(cfg), k.storeRows(cfg), k.bufferRows(), k.pdRows(cfg), k.backgroundRows(cfg))
}

// generalRows returns the knobs of the environment, the clients and the read path.
func (k *Knobs) generalRows(cfg Params) []knobStream {
	s, t := &k.Store, &k.Traffic
	faults := cfg.Faults
	small := cfg.Regions <= ManyRegions
	return []knobStream{
		{id: 0x0b5e55ed, rows: []row{
			knob("net", "net", "", &k.Net, randomNet, QuietNet()),
			knob("disk", "disk", "", &k.Disk, oneIn(3, randomSlowDisk)),
			knob("log-entries", "", "log", &s.LogEntriesMax, doubled[uint64](16, 5)),
			// Short timeouts cause more requests, and more writes with an unknown outcome.
			knob("call-timeout", "", "call-timeout", &k.Client.CallTimeout, doubled(60*ms, 5)),
			// Short steps interleave more, and long ones batch more.
			knob("turn", "", "", &k.TurnDelay, doubled(50*time.Microsecond, 4)),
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
			knob("reads.from", "reads", "", &k.ReadFrom, randomReadFrom),
			// Read-only clients notice a deposed leader that still responds.
			knob("reads.readers", "reads", "", &t.Readers, oneIn(2, fixed(cfg.Clients/4))),
		}},
		// With a short timeout, clients often have to report that an operation was not executed.
		{id: 0x9a71e, rows: []row{
			knob("reads.op-timeout", "reads", "op-timeout", &k.Client.OpTimeout, randomOpTimeout),
		}},
		// Without a fixed promise, a lease lasts almost an election timeout.
		{id: 0x1ea5e, rows: []row{
			knob("reads.lease-promise", "reads", "leases", &s.LeasePromise, fixed(time.Duration(0)), 0),
		}},
		// Several operations in one step use the same key only if there are very few keys.
		{id: 0xc20fd, rows: []row{
			knob("traffic.crowd-keys", "", "", &k.contendedKeys,
				when(small && cfg.Clients <= contendedClientsMax, oneIn(contentionOdds, between(1, contendedKeysMax)))),
		}},
		{id: 0x2054, rows: []row{
			knob("traffic.burst", "", "", &k.Burst,
				when(faults && small && cfg.Join == 0 && cfg.AllowsProductionValues(),
					func(rng *rand.Rand, _ bool) bool { return rng.IntN(8) > 0 })),
		}},
		// The other clients call stores directly, and learn the log position of each response.
		{id: 0xf207, rows: []row{
			knob("rpc.clients", "rpc", "", &k.RPCClients, when(cfg.AllowsProductionValues(),
				oneIn(3, oneOf(cfg.Clients-cfg.Clients/2, cfg.Clients-cfg.Clients/4)))),
			knob("rpc.faults", "rpc", "", &k.RPCFaults, when(faults, ifSet(&k.RPCClients, randomStreamFaults))),
		}},
		// Faults start after the bootstrap, so without this knob the bootstrap would always have a
		// reliable network.
		{id: 0x20c6, rows: []row{
			knob("start-loss", "", "", &k.StartLoss,
				when(faults && small, oneIn(4, func(rng *rand.Rand, _ float64) float64 { return rng.Float64() / 2 }))),
		}},
	}
}

// storeRows returns the knobs of snapshots and of region and log sizes.
func (k *Knobs) storeRows(cfg Params) []knobStream {
	s := &k.Store
	churn := cfg.Workload == "churn"
	plain := cfg.Join == 0 && cfg.Regions <= ManyRegions
	return []knobStream{
		// Small chunks and low rates let other events happen while a snapshot is being sent.
		{id: 0x54ea305, rows: []row{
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
		{id: 0x510b5, rows: []row{
			knob("snapshots.ticks", "", "snapshots", &k.snapshotTicks,
				when(plain && regionBytes[cfg.Workload] > 0, oneIn(3, between(30, 79)))),
		}},
		{id: 0x1a7e5, rows: []row{
			knob("snapshots.late", "", "", &k.LateSnapshots, when(plain, oneIn(3, fixed(true)))),
		}},
		{id: 0x51ce5, rows: []row{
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
	}
}

// bufferRows returns the knobs of the stores' buffers, and those of hibernation.
func (k *Knobs) bufferRows() []knobStream {
	s, t := &k.Store, &k.Traffic
	return []knobStream{
		// Runs almost never reach the production values of these limits.
		{id: 0xb0ffe25, rows: []row{
			knob("buffers.barriers", "buffers", "buffers", &s.BarriersMax, oneIn(8, doubled(2, 4))),
			knob("buffers.ops", "buffers", "buffers", &s.OpsPerEntryMax, oneIn(3, doubled(1, 4))),
			knob("buffers.ops-bytes", "buffers", "buffers", &s.OpsBytesPerEntryMax, oneIn(3, doubled(64, 6))),
			knob("buffers.message-bytes", "buffers", "buffers", &s.Append.MessageBytes,
				oneIn(3, doubled[uint64](64, 8))),
			knob("buffers.apply-bytes", "buffers", "buffers", &s.Append.ApplyBytes, oneIn(3, doubled[uint64](64, 8))),
			knob("buffers.inflight", "buffers", "buffers", &s.Append.InflightMessages, oneIn(3, doubled(1, 4))),
			knob("buffers.ids", "buffers", "buffers", &k.PD.IDBatch, oneIn(3, doubled[uint64](1, 6))),
			knob("buffers.regions-per-tick", "buffers", "buffers", &k.PD.RegionsPerTick, oneIn(3, doubled(1, 4))),
			knob("buffers.entries", "buffers", "buffers", &s.EntriesInFlightMax, doubled(1, 5)),
			knob("buffers.first-id", "buffers", "buffers", &k.PD.FirstID, oneIn(5, randomHighID)),
		}},
		// With short periods, stores reclaim space between the faults of a run.
		{id: 0x59ace, rows: []row{
			knob("buffers.reclaim-ticks", "buffers", "buffers", &s.ReclaimTicks, oneIn(2, doubled(5, 4))),
			knob("buffers.idle-log", "buffers", "buffers", &s.LogIdleBytes, oneIn(2, doubled[uint64](256, 4))),
		}},
		// Small values find most bugs, because regions hibernate and wake all the time. A region in
		// use never hibernates, so in some runs all clients pause periodically.
		{id: 0x51ee9, rows: []row{
			knob("hibernate.ticks", "hibernate", "hibernate", &s.HibernateTicks, oneOf(0, 1, 1, 2, 3, 5, 10, 20), 0),
			knob("hibernate.report-ticks", "hibernate", "hibernate", &s.HibernateReportTicks, doubled(20, 4), 20),
			knob("hibernate.pause-for", "hibernate", "", &t.PauseFor,
				ifSet(&s.HibernateTicks, oneIn(2, k.randomPause))),
			knob("hibernate.pause-every", "hibernate", "", &t.PauseEvery, ifSet(&t.PauseFor, k.randomPauseInterval)),
		}},
	}
}

// pdRows returns the knobs of PD's own Raft group and of its schedulers. They depend on the stores'
// heartbeat intervals and split sizes, so they follow the stores' rows.
func (k *Knobs) pdRows(cfg Params) []knobStream {
	s, p := &k.Store, &k.PD
	callsAllowed := cfg.AllowsProductionValues() && cfg.Faults && cfg.Join == 0 && cfg.Regions <= ManyRegions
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
		{id: 0x3e3be75, rows: []row{
			knob("pd.members", "pd", "pd", &k.PDs, oneOf(1, 3, 3, 3), 1),
			knob("pd.tick", "pd", "pd", &p.Tick, doubled(10*ms, 4), 10*ms),
			knob("pd.log-entries", "pd", "pd", &p.LogEntriesMax, doubled[uint64](4, 7)),
		}},
		{id: 0x9dca11, rows: []row{
			knob("pd.calls", "pd", "pd", &k.PDCalls,
				when(callsAllowed, oneOf(true, false, false))),
		}},
		// With ID 0, PD generates the cluster ID and the stores learn it, as in a real cluster.
		{id: 0xc1d, rows: []row{
			knob("pd.cluster-id", "pd", "pd", &k.Store.ClusterID,
				when(cfg.AllowsProductionValues(), oneIn(2, fixed[uint64](0))), 1),
		}},
		// With long timeouts, PD waits until a fault is over. With short timeouts, PD replaces
		// replicas during the fault.
		{id: 0xd21fe2, rows: []row{
			knob("scheduling.short-timeouts", "", "scheduling", &k.shortPDTimeouts, coin),
			knob("scheduling.disconnect", "", "scheduling", &p.StoreDisconnectAfter,
				ifSet(&k.shortPDTimeouts, disconnect)),
			knob("scheduling.down", "", "scheduling", &p.StoreDownAfter, ifSet(&k.shortPDTimeouts, down)),
			knob("scheduling.operator-timeout", "", "scheduling", &p.OperatorTimeout, oneIn(2, timeout)),
			knob("scheduling.hot-bytes", "", "scheduling", &p.Rules.HotBytes, oneIn(2, doubled[uint64](256, 6))),
			knob("scheduling.joint", "", "scheduling", &k.jointChanges, coin),
			knob("scheduling.zones", "", "scheduling", &k.zones, oneIn(2, between(2, 4))),
			knob("scheduling.racks", "", "scheduling", &k.racks, ifSet(&k.zones, oneIn(2, between(1, 2)))),
		}},
		// With this knob, PD decides when to split and merge regions, and the stores only measure
		// the regions.
		{id: 0x517e5, rows: []row{
			knob("scheduling.splits", "", "scheduling", &k.pdSplits,
				ifSet(&s.RegionSplitBytes, oneOf(false, true))),
		}},
		// This knob applies only if neither the stores nor the previous knob merge regions.
		{id: 0x3e26e, rows: []row{
			knob("sizes.pd-merging", "sizes", "sizes", &k.merging,
				when(cfg.AllowsProductionValues() && cfg.Workload == "churn", randomMerging), pd.Merging{}),
		}},
	}
}

// backgroundRows holds the knobs that cut background work into small parts, and those that keep
// clients from repairing its mistakes.
func (k *Knobs) backgroundRows(cfg Params) []knobStream {
	s, p := &k.Store, &k.PD
	on := cfg.AllowsProductionValues() && cfg.Regions <= fewRegions && cfg.Join == 0
	faults := on && cfg.Faults
	little := on && cfg.Workload != "churn" // the regions hold little data
	return []knobStream{{id: 0xbac6, rows: []row{
		knob("gc.interval", "", "", &k.GCInterval, when(on, doubled(50*ms, 3))),
		knob("gc.life-time", "", "", &k.GCLifeTime, oneOf(100*ms, 300*ms, 300*ms, 2*time.Second)),
		knob("gc.finishes", "", "", &k.GCFinishes, oneOf(true, true, false)),
		knob("buffers.garbage-bytes", "buffers", "buffers", &s.GarbageBytesMax, when(on, doubled(256, 8))),
		knob("buffers.merge-bytes", "buffers", "buffers", &s.MergeBytesMax, when(on, oneIn(4, doubled(256, 4)))),
		// A repair restarts the hash of a region several times per second, so regions must be tiny.
		knob("buffers.hash-bytes", "buffers", "buffers", &s.HashBytesPerTick,
			when(little && cfg.Workload != "txn", oneIn(2, doubled(128, 4)))),
		knob("buffers.split-candidates", "buffers", "buffers", &s.SplitCandidatesMax,
			when(on, oneIn(2, doubled(8, 3)))),
		knob("buffers.messages", "buffers", "buffers", &s.MessagesPerTurnMax, when(on, oneIn(4, doubled(16, 2)))),
		knob("buffers.votes", "buffers", "buffers", &s.PendingVotesMax, when(on, oneIn(4, between(1, 2)))),
		knob("buffers.inflight-bytes", "buffers", "buffers", &s.Append.InflightBytes,
			when(on, oneIn(4, doubled[uint64](512, 6)))),
		knob("buffers.uncommitted", "buffers", "buffers", &s.Append.UncommittedBytes,
			when(on, oneIn(6, doubled[uint64](512, 6)))),
		knob("buffers.reads", "buffers", "buffers", &s.Append.WaitingReads, when(on, oneIn(6, doubled(2, 3)))),
		knob("buffers.flush", "buffers", "buffers", &k.DiskShrink, when(little, oneIn(4, between(1, 3)))),
		knob("pd.log-bytes", "pd", "pd", &p.LogBytesMax, when(on, oneIn(4, doubled[uint64](512, 4)))),
		knob("pd.cache-bytes", "pd", "pd", &p.LogCacheBytes, when(on, oneIn(2, doubled[uint64](64, 4)))),
		knob("pd.region-flush", "pd", "pd", &p.RegionFlushMax, when(little, oneIn(3, between(1, 4)))),
		knob("traffic.impatience", "", "", &k.Impatience, when(faults, oneIn(2, doubled(4, 4)))),
		knob("traffic.cold", "", "", &k.Cold, when(faults, oneIn(3, fixed(true)))),
	}}}
}
