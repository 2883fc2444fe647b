package simtest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simrpc"
	"ordeal/pd/schedule"
	"ordeal/system/kvclient"
	"ordeal/system/store"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// knobs holds the settings that a seed selects in addition to the fault schedule. The table in
// knobs_table.go describes each of them; most rows point directly into the cluster's configuration.
type knobs struct {
	cluster.Config
	net       sim.NetConfig
	disk      sim.DiskConfig
	turnDelay time.Duration
	traffic   workloads.Knobs
	// burst slows clients down between faults.
	burst bool
	// pdCalls enables the pdCaller.
	pdCalls bool
	// readFrom is the kind of replica that each client reads from.
	readFrom []kvclient.ReadFrom
	// rpcClients is the number of clients that use TiKV's protocol; they are the clients with the
	// highest numbers. rpcFaults configures the faults of their streams.
	rpcClients int
	rpcFaults  simrpc.Faults
	// startLoss is the message loss rate while the cluster bootstraps. If it is 0, the rate in the
	// net field applies.
	startLoss float64
	// lateSnapshots makes stores generate snapshots in the middle of a step; see delaySnapshots.
	lateSnapshots bool
	// impatience gives one in n calls of the most impatient clients a short deadline; 0 means none.
	// cold stops the traffic to one key range during a fault.
	impatience int
	cold       bool
	// gcInterval is the minimum pause between garbage collections. Transactions that run for longer
	// than gcLifeTime are aborted. gcFinishes collects all garbage before the final reads; otherwise
	// those reads resolve the remaining locks.
	gcInterval, gcLifeTime time.Duration
	gcFinishes             bool
	// zones and racks are the numbers of distinct values that the two location labels take. Zero
	// means that stores do not have the label.
	zones, racks int

	// The remaining fields only affect other knobs; see their rows.
	contendedKeys, snapshotTicks            int
	shortPDTimeouts, jointChanges, pdSplits bool
}

const (
	// manyRegions is the number of regions above which a run restricts its knobs and phases.
	manyRegions = 256
	// fewRegions is the number of regions up to which a run may have tiny per-store limits.
	fewRegions = 16
	// productionClockOrigin is a present-day time, as a duration since 1970.
	productionClockOrigin = 56 * 365 * 24 * time.Hour
	// capacityBytes is the capacity that stores report. No run comes near it.
	capacityBytes = 1 << 30
)

// productionKnobs returns the settings of a production cluster, as set by `ordeal store` and
// `ordeal pd`, with the shape that cfg specifies.
func productionKnobs(cfg Config) knobs {
	k := knobs{Config: cluster.DefaultConfig(), net: sim.DefaultNet(), disk: sim.DefaultDisk()}
	k.Stores, k.Replicas, k.Clients, k.PDs = cfg.Stores-cfg.Join, cfg.Replicas, cfg.Clients, 3
	k.Store.LeaseReads, k.Store.MeasureSizes, k.Store.CapacityBytes = true, true, capacityBytes
	k.Client.CallTimeout, k.gcInterval, k.gcLifeTime = time.Second, 200*ms, 10*time.Second
	k.traffic.Regions, k.readFrom = cfg.Regions, make([]kvclient.ReadFrom, cfg.Clients)
	return k
}

// generateKnobs generates the knobs of a run. It applies the rows of the table in order, and then the
// constraints between them.
func generateKnobs(cfg Config) knobs {
	k, production := productionKnobs(cfg), pickProductionSets(cfg)
	if cfg.Regions > manyRegions {
		cfg.Defaults = append(slices.Clone(cfg.Defaults), "buffers")
	}
	for _, s := range k.table(cfg) {
		rng := cfg.rand(s.id)
		for _, row := range s.rows {
			row.apply(rng, slices.Contains(cfg.Defaults, row.group), slices.Contains(production, row.set))
		}
	}
	k.resolve(cfg, production)
	k.limitForSize(cfg)
	k.resolvePD(cfg)
	return k
}

// resolve applies the knobs that override other knobs.
func (k *knobs) resolve(cfg Config, production []string) {
	s := &k.Store
	if cfg.allowsProductionValues() {
		k.PD.ClockOrigin = productionClockOrigin
	}
	if k.contendedKeys > 0 {
		k.traffic.HotKeys = k.contendedKeys
	}
	s.Append.MessageBytes = min(s.Append.MessageBytes, s.Append.InflightBytes)
	k.traffic.PageBytes = s.ScanBytesMax
	clear(k.readFrom[:k.traffic.Readers]) // read-only clients read from leaders
	if k.snapshotTicks > 0 {
		s.SnapshotBytesPerTick = max(1, regionBytes[cfg.Workload]/k.snapshotTicks)
		s.SnapshotChunkBytes = s.SnapshotBytesPerTick
	}
	// A snapshot can be late only if other snapshots and entries are forced to wait.
	if k.lateSnapshots {
		s.EntriesInFlightMax = 1
	}
	if k.lateSnapshots = k.lateSnapshots && !slices.Contains(production, "snapshots"); k.lateSnapshots {
		s.SnapshotsSendingMax = 1
	}
}

// limitForSize overrides the knobs that a cluster with many regions cannot tolerate.
func (k *knobs) limitForSize(cfg Config) {
	s, def := &k.Store, cluster.DefaultConfig()
	if cfg.Regions > fewRegions {
		// Otherwise a store would receive almost no messages, and PD would take minutes to notice
		// a missing replica.
		s.BarriersMax, k.PD.RegionsPerTick = def.Store.BarriersMax, def.PD.RegionsPerTick
	}
	if cfg.Regions > manyRegions {
		// There are three constraints. Each tick costs time for each awake region. One store must
		// be able to hold the waiting requests of all probers. And the regions, which start empty,
		// must not be merged.
		s.TickInterval, s.HibernateTicks = k.tickFor(cfg), max(s.HibernateTicks, 1)
		s.WaitingMax, s.RegionMergeBytes = max(s.WaitingMax, probersMax), 0
	}
}

// tickFor returns the tick interval, raised to the minimum for the number of regions.
func (k *knobs) tickFor(cfg Config) time.Duration {
	if cfg.Regions > manyRegions {
		return max(k.Store.TickInterval, 50*time.Millisecond)
	}
	return k.Store.TickInterval
}

// resolvePD enables the schedulers that PD's knobs need, and adapts the stores to them.
func (k *knobs) resolvePD(cfg Config) {
	s, rules := &k.Store, &k.PD.Rules
	enable := func(kind schedule.Kind, on bool) {
		if on {
			k.PD.Schedulers = append(k.PD.Schedulers, string(kind))
		}
	}
	enable(schedule.KindHotRegion, rules.HotBytes > 0)
	enable(schedule.KindJointState, k.jointChanges)
	enable(schedule.KindIsolation, k.zones > 0)
	enable(schedule.KindSplit, k.pdSplits)
	enable(schedule.KindMerge, k.pdSplits)
	rules.LocationLabels = append(rules.LocationLabels, []string{"zone", "rack"}[:min(k.zones, 1)+min(k.racks, 1)]...)
	if k.pdSplits {
		rules.SplitBytes, rules.SplitKeys, rules.MergeBytes = s.RegionSplitBytes, s.RegionSplitKeys, s.RegionMergeBytes
		// A split in half scans the whole region.
		s.MeasureSizes, s.SplitCheckBytesPerTick = true, max(s.SplitCheckBytesPerTick, 64<<10)
	}
	if cfg.Workload == "churn" && !k.splitsSmall() {
		// A snapshot of several MB must finish within the longest operator timeout (1,280 ticks).
		s.SnapshotBytesPerTick = max(s.SnapshotBytesPerTick, 16<<10)
		s.SnapshotChunkBytes = max(s.SnapshotChunkBytes, 4<<10)
	}
	if cfg.Join > 0 {
		*rules = schedule.Rules{} // such runs count moves, and every rule causes more of them
	}
	if k.pdSplits || cfg.Join > 0 {
		s.RegionSplitBytes, s.RegionSplitKeys, s.RegionMergeBytes = 0, 0, 0
	}
	if s.RegionMergeBytes == 0 {
		s.MergeRestTicks = store.DefaultConfig().MergeRestTicks
	}
}

// splitsSmall reports whether the stores or PD split regions well below 1 MiB.
func (k *knobs) splitsSmall() bool {
	bound := max(k.Store.RegionSplitBytes, k.PD.Rules.SplitBytes)
	return bound > 0 && bound < 1<<20
}

// cluster returns the configuration of the run's cluster.
func (k knobs) cluster(cfg Config) cluster.Config {
	k.SplitKeys = workloads.SplitKeys(cfg.Regions)
	// Stores are assigned to zones round-robin, and within each zone to racks.
	k.Labels = func(id world.NodeID) (labels []store.Label) {
		for i, key := range k.PD.Rules.LocationLabels {
			values := []int{int(id-1) % k.zones, int(id-1) / k.zones % max(k.racks, 1)}
			labels = append(labels, store.Label{Key: key, Value: fmt.Sprint(values[i])})
		}
		return labels
	}
	return k.Config
}

// quietNet returns a network that neither loses nor reorders messages.
func quietNet() sim.NetConfig {
	n := sim.DefaultNet()
	n.Loss, n.Duplicate, n.Reorder, n.Late = 0, 0, 0, 0
	return n
}

// rand returns one of the independent random streams of a run.
func (c Config) rand(stream uint64) *rand.Rand { return rand.New(rand.NewPCG(c.randSeed(), stream)) }
