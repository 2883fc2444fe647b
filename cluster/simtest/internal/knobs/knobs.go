// Package knobs generates the settings of a simulated run from its seed: the limits and timeouts of
// stores and PD, the behavior of the network and the disks, and the habits of clients. Most
// generated values are small, so that a run of a few seconds reaches limits that a production
// cluster reaches in days.
//
// Each knob is a row of the table in table.go. A knob has three kinds of values:
//   - A generated value, which the row's generator samples.
//   - Its production value, which the daemon uses by default. The seed selects production values
//     for whole sets of knobs, so that the configuration that ships is tested too.
//   - Its simplest value, such as an exact clock. Params.Defaults selects these values for
//     whole groups of knobs, which is how shrinking removes irrelevant conditions from a failure.
//
// Equal Params yield equal knobs. `ordeal run -dry-run` prints the knobs of a seed.
package knobs

import (
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/simrpc"
	"ordeal/harness/runs"
	"ordeal/internal/kv/setting"
	"ordeal/internal/xrand"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/system/kvclient"
	"ordeal/system/store"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// Params describes the run for which knobs are generated.
type Params struct {
	// Workload is the name of the run's workload.
	Workload string
	// Seed is the run's seed. Different workloads get different knobs from the same seed.
	Seed uint64
	// Stores is the final number of stores.
	Stores int
	// Join is how many of these stores join while clients are running.
	Join int
	// Replicas is the number of replicas per region.
	Replicas int
	// Regions is the initial number of regions.
	Regions int
	// Clients is the number of the workload's clients.
	Clients int
	// Faults is true if the run has at least one fault family.
	Faults bool
	// Defaults lists the Groups that get their simplest values; all other knobs are generated from
	// the seed. If it also contains Random, the seed gives some of the other knobs their production
	// values. Without Random, it never does, and optional conditions such as limited bandwidth,
	// bursts and preemption stay off.
	Defaults []string
	// Size is SizeReal or SizeSmall. With any other value, the seed chooses between the two.
	Size string
	// Pins holds the settings that keep one value, whatever the seed and Defaults; see pins.go.
	Pins setting.Values
}

// Rand returns a new generator for one of the independent random streams of a run. Each use must
// have its own stream number, so that adding a random choice does not change the others.
func (p Params) Rand(stream uint64) *rand.Rand {
	return rand.New(rand.NewPCG(runs.WorkloadSeed(p.Seed, p.Workload), stream))
}

// IsPeriodicSeed selects one seed in each period. Special runs are spaced evenly rather than at
// random, so that a search of a given length has a known number of them. The first workload gets
// the seeds with the given remainder, and each further one gets earlier seeds of the same parity.
func (p Params) IsPeriodicSeed(period, remainder uint64) bool {
	offset := 4 * uint64(max(0, slices.Index(workloads.Defaults(), p.Workload)))
	return (p.Seed+offset)%period == remainder
}

// Knobs holds the settings that a seed selects in addition to the fault schedule. The table in
// table.go describes each of them; most rows point directly into the cluster's configuration.
type Knobs struct {
	// Config lacks the split keys, the labels and the changes; ClusterConfig adds them.
	cluster.Config
	// Late is the longest time by which the plan's message faults can make a message late. The seed
	// does not select it, but the liveness limits depend on it.
	Late time.Duration
	// Bandwidth limits the links, in bytes per second. 0 means no limit.
	Bandwidth uint64
	// Disk is the behavior of every disk that has no injected fault.
	Disk sim.DiskConfig
	// TurnDelay bounds the wait before a node's turn, during which its events accumulate.
	TurnDelay time.Duration
	// While faults are injected, one in PreemptionOdds readings of a clock lets time pass. 0 means
	// none.
	PreemptionOdds int
	// Traffic shapes the workload.
	Traffic workloads.Knobs
	// Burst makes clients run at full speed only around faults, and pause in between.
	Burst bool
	// ReadFrom is the kind of replica that each client reads from.
	ReadFrom []kvclient.ReadFrom
	// RPCClients is the number of clients that use TiKV's protocol; they are the clients with the
	// highest numbers.
	RPCClients int
	// RPCFaults configures the faults of those clients' streams.
	RPCFaults simrpc.Faults
	// LateSnapshots makes stores generate snapshots in the middle of a step.
	LateSnapshots bool
	// Impatience bounds the share of calls that get a short deadline: at most one in Impatience of
	// each client. 0 means none.
	Impatience int
	// Cold stops the traffic to one key range during a fault.
	Cold bool
	// GCInterval is the minimum pause between garbage collections.
	GCInterval time.Duration
	// GCFinishes collects all garbage before the final reads. Otherwise those reads resolve the
	// remaining locks.
	GCFinishes bool
	// RealSize describes the last step of a real-size run.
	RealSize RealSize

	// The remaining fields only affect other knobs.

	// zones is the number of values of the label "zone", or 0 if stores do not have the label.
	zones int
	// racks is the same for the label "rack", which requires zones.
	racks int
	// contendedKeys, if positive, replaces the number of hot keys.
	contendedKeys int
	// snapshotTicks, if positive, is how long the snapshot of a typical region takes.
	snapshotTicks int
	// shortPDTimeouts makes PD give up on a store within seconds.
	shortPDTimeouts bool
	// jointChanges enables the scheduler schedule.KindJointState.
	jointChanges bool
	// pdSplits moves the decision to split from the stores to PD.
	pdSplits bool
	// merging configures PD's merges of small regions.
	merging pd.Merging
}

const (
	// ManyRegions is the number of regions above which a run restricts its knobs and checks.
	ManyRegions = 256
	// ProbersMax is the maximum number of clients that probe a healed cluster concurrently. The
	// knobs let a store hold the requests of all of them.
	ProbersMax = 64
	// fewRegions is the number of regions up to which a run may have tiny per-store limits.
	fewRegions = 16
	// pacedRegionsMax is the number of regions that can take turns at the lowest rate of a store's
	// pacer, and still elect their leaders within the limits of the checks.
	pacedRegionsMax = 64
	// productionClockOrigin is a present-day time, as a duration since 1970.
	productionClockOrigin = 56 * 365 * 24 * time.Hour
	// capacityBytes is the capacity that stores report. No run comes near it.
	capacityBytes = 1 << 30
	// productionLeasePromise is the daemon's store.Config.LeasePromise.
	productionLeasePromise = 180 * ms
	// manyRegionsTickMin is the shortest tick interval with more than ManyRegions regions.
	manyRegionsTickMin = 50 * ms
)

// These are the keys of the stores' location labels.
const (
	zoneLabel = "zone"
	rackLabel = "rack"
)

// productionKnobs returns the settings of a production cluster, as set by `ordeal store` and
// `ordeal pd`, with the shape that cfg specifies. daemon_test.go compares the two.
func productionKnobs(cfg Params) Knobs {
	k := Knobs{
		Config:     cluster.DefaultConfig(),
		Disk:       sim.DefaultDisk(),
		Traffic:    workloads.Knobs{Regions: cfg.Regions},
		ReadFrom:   make([]kvclient.ReadFrom, cfg.Clients),
		GCInterval: 200 * ms,
		merging:    pd.DefaultSettings().Merging,
	}
	k.Stores = cfg.Stores - cfg.Join
	k.Replicas = cfg.Replicas
	k.Clients = cfg.Clients
	k.PDs = 3
	k.Store.LeaseReads = true
	k.Store.QuorumReads = true
	k.Store.LeasePromise = productionLeasePromise
	k.Store.MeasureSizes = true
	k.Store.CapacityBytes = capacityBytes
	k.PD.Tick = k.Store.TickInterval
	k.PD.GCLifeTime = 10 * time.Second
	k.Client.CallTimeout = time.Second
	k.Client.TimeoutPerRegion = true // steps split a range into more regions than the shortest timeout allows
	return k
}

// Generate generates the knobs of a run. It applies the rows of the table in order, and then the
// constraints between them.
// The result depends only on cfg.
func Generate(cfg Params) Knobs { return generate(cfg, nil /* other */) }

// generate implements Generate. If other is not nil, it supplies the values of the changeable
// knobs, which the constraints then fit to the run's remaining knobs.
func generate(cfg Params, other *rand.Rand) Knobs {
	k := generateWith(cfg, pickProductionSets(cfg), other)
	if len(cfg.Pins) > 0 && k.validate() != nil { // a generated value does not fit a pinned one
		return generateWith(cfg, productionSets, other)
	}
	return k
}

// generateWith is like generate. production lists the sets that have their production values.
func generateWith(cfg Params, production []string, other *rand.Rand) Knobs {
	k := productionKnobs(cfg)
	k.pin(cfg)
	if cfg.Regions > ManyRegions {
		// So many regions need buffers of the production size.
		cfg.Defaults = append(slices.Clone(cfg.Defaults), "buffers")
	}
	for _, s := range k.table(cfg) {
		rng := cfg.Rand(s.id)
		for _, row := range s.rows {
			useProduction := slices.Contains(production, row.set)
			// The bounds of a real-size run hold only for the production values.
			useSimplest := slices.Contains(cfg.Defaults, row.group) && !(useProduction && cfg.IsRealSize())
			row.apply(rng, useSimplest, useProduction)
			if other != nil && row.isChangeable() {
				row.apply(other, useSimplest, xrand.OneIn(other, ProductionOdds))
			}
			k.pin(cfg) // later rows may depend on this one
		}
	}

	k.followPins(cfg)
	k.resolve(cfg, production)
	k.limitForSize(cfg)
	k.resolvePD(cfg)
	if k.RealSize.Enabled {
		k.scaleDown()
	}
	k.pin(cfg)
	return k
}

// All returns the name and the value of each knob, in the order of the table.
func (k *Knobs) All() iter.Seq2[string, any] {
	return func(yield func(string, any) bool) {
		// The parameters affect only the generators of the rows.
		for _, s := range k.table(Params{}) {
			for _, row := range s.rows {
				if !yield(row.name, row.value()) {
					return
				}
			}
		}
	}
}

// Changed returns the pins, and the knobs that differ from their production values, each as name=value.
func (k *Knobs) Changed(cfg Params) (changed []string) {
	changed = cfg.PinList()
	production := productionKnobs(cfg)
	usual := maps.Collect(production.All())
	for name, value := range k.All() {
		if fmt.Sprint(value) != fmt.Sprint(usual[name]) {
			changed = append(changed, fmt.Sprintf("%s=%+v", name, value))
		}
	}
	return changed
}

// resolve applies the knobs that override other knobs.
// production lists the sets that have their production values.
func (k *Knobs) resolve(cfg Params, production []string) {
	s := &k.Store
	if cfg.AllowsProductionValues() {
		k.PD.ClockOrigin = productionClockOrigin
	}
	if !cfg.Faults {
		k.Disk.Stall = 0
	}
	if k.contendedKeys > 0 {
		k.Traffic.HotKeys = k.contendedKeys
	}
	s.Append.MessageBytes = min(s.Append.MessageBytes, s.Append.InflightBytes)
	// A lease must end before another peer can be elected.
	s.LeasePromise = min(s.LeasePromise, k.Ticks(s.ElectionTicks-1))
	k.Traffic.PageBytes = s.ScanBytesMax
	clear(k.ReadFrom[:k.Traffic.Readers]) // read-only clients read from leaders
	if k.snapshotTicks > 0 {
		s.SnapshotBytesPerTick = max(1, regionBytes[cfg.Workload]/k.snapshotTicks)
		s.SnapshotChunkBytes = s.SnapshotBytesPerTick
	}
	// A snapshot can be late only if other snapshots and entries are forced to wait.
	if k.LateSnapshots {
		s.EntriesInFlightMax = 1
	}
	// EntriesInFlightMax is not a snapshot setting, so it stays even if those have production
	// values.
	if slices.Contains(production, "snapshots") {
		k.LateSnapshots = false
	}
	if k.LateSnapshots {
		s.SnapshotsSendingMax = 1
	}
	// A store drops all messages while it is at this limit. If its healthy disk kept it there most
	// of the time, no leader would last.
	s.BarriersMax = max(s.BarriersMax, int(k.Disk.SyncMax/syncTimePerBarrier))
}

// A store may have at least one pending sync for each syncTimePerBarrier that a sync can take.
const syncTimePerBarrier = 2500 * time.Microsecond

// limitForSize overrides the knobs that a cluster with many regions cannot tolerate.
func (k *Knobs) limitForSize(cfg Params) {
	s := &k.Store
	def := cluster.DefaultConfig()
	if cfg.Regions > fewRegions {
		// Otherwise a store would receive almost no messages, and PD would take minutes to notice
		// a missing replica.
		s.BarriersMax = def.Store.BarriersMax
		k.PD.RegionsPerTick = def.PD.RegionsPerTick
	}
	if cfg.Regions > pacedRegionsMax {
		s.WakesPerTick = def.Store.WakesPerTick
		s.AwakeMax = def.Store.AwakeMax
	}
	if cfg.Regions > ManyRegions {
		// Each tick costs time for each awake region.
		s.TickInterval = k.tickFor(cfg)
		s.HibernateTicks = max(s.HibernateTicks, 1)
		// One store must be able to hold the waiting requests of all probers.
		s.WaitingMax = max(s.WaitingMax, ProbersMax)
	}
}

// tickFor returns the tick interval, raised to the minimum for the number of regions.
func (k *Knobs) tickFor(cfg Params) time.Duration {
	if cfg.Regions > ManyRegions {
		return max(k.Store.TickInterval, manyRegionsTickMin)
	}
	return k.Store.TickInterval
}

// resolvePD enables the schedulers that PD's knobs need, and adapts the stores to them.
func (k *Knobs) resolvePD(cfg Params) {
	s := &k.Store
	rules := &k.PD.Rules
	enable := func(kind schedule.Kind, enabled bool) {
		if enabled {
			k.PD.Schedulers = append(k.PD.Schedulers, string(kind))
		}
	}
	enable(schedule.KindJointState, k.jointChanges)
	enable(schedule.KindSplit, k.pdSplits)

	if k.pdSplits {
		rules.SplitBytes = s.RegionSplitBytes
		rules.SplitKeys = s.RegionSplitKeys
		s.MeasureSizes = true
		// A split in half scans the whole region.
		s.SplitCheckBytesPerTick = max(s.SplitCheckBytesPerTick, 64<<10)
	}
	if cfg.Workload == "churn" && !k.splitsSmall() {
		// A snapshot of several MB must finish within the longest operator timeout (1,280 ticks).
		s.SnapshotBytesPerTick = max(s.SnapshotBytesPerTick, 16<<10)
		s.SnapshotChunkBytes = max(s.SnapshotChunkBytes, 4<<10)
	}
	// With slow snapshots, a receiver reaches its limit if several busy stores send to it.
	s.SnapshotBusyBytesPerTick = min(s.SnapshotBusyBytesPerTick, 2*s.SnapshotBytesPerTick)

	if cfg.Join > 0 {
		*rules = schedule.Rules{} // such runs count moves, and every rule causes more of them
	}
	if k.pdSplits || cfg.Join > 0 {
		// The stores do not split regions by themselves.
		s.RegionSplitBytes = 0
		s.RegionSplitKeys = 0
	}
	// Other runs must keep their regions, which start empty.
	if cfg.Join == 0 && cfg.Regions <= ManyRegions {
		k.EnableMerging(k.merging)
	}
}

// hasSmallRegions reports whether the run's regions may split and merge at sizes that a short run
// reaches. That holds for one workload of each API that writes many keys, and for the one that
// scans across them.
func (p Params) hasSmallRegions() bool {
	return slices.Contains([]string{"churn", "txn", "scan"}, p.Workload)
}

// splitsSmall reports whether the stores or PD split regions well below 1 MiB.
func (k *Knobs) splitsSmall() bool {
	bound := max(k.Store.RegionSplitBytes, k.PD.Rules.SplitBytes)
	return bound > 0 && bound < 1<<20
}

// ClusterConfig returns the configuration of the run's cluster.
func (k Knobs) ClusterConfig(params Params) cluster.Config {
	k.pin(params) // a run may have lowered the drift of the clocks, but the stores keep their setting
	k.SplitKeys = workloads.SplitKeys(params.Regions)
	k.Labels = k.labelsOf
	k.Changes = func(id world.NodeID, pick uint64) []cluster.Change {
		return k.changes(params, id, pick)
	}
	return k.Config
}

// labelsOf returns the location labels of a store. Stores are assigned to zones round-robin, and
// within each zone to racks.
func (k Knobs) labelsOf(id world.NodeID) (labels []store.Label) {
	index := int(id - 1)
	if k.zones > 0 {
		labels = append(labels, store.Label{Key: zoneLabel, Value: fmt.Sprint(index % k.zones)})
	}
	if k.zones > 0 && k.racks > 0 {
		labels = append(labels, store.Label{Key: rackLabel, Value: fmt.Sprint(index / k.zones % k.racks)})
	}
	return labels
}
