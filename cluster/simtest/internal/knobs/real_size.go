package knobs

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// Most runs choose each limit independently, so they cannot tell whether the production values fit
// together: whether a region is copied before its operator expires, for example. A real-size run
// keeps all production times, and divides all production amounts of data by one factor, Scale. The
// ratios between region size, bandwidth, write rate and timeouts are then those of production.

// Scale is the number of production bytes for which one byte of a real-size run stands. A region of
// 96 MiB becomes one of 768 KiB. Headers and heartbeats do not shrink, so with a much larger factor
// they would fill the links.
const Scale = 128

// These are the values of Params.Size, in addition to Random.
const (
	// SizeReal makes every run a real-size run.
	SizeReal = "real"
	// SizeSmall makes no run a real-size run.
	SizeSmall = "small"
)

// RealSizeEvery is the number of seeds after which a workload has its next real-size run. It has no
// factor in common with ProductionEvery, so that the production seeds displace equally many
// real-size runs of each workload.
const RealSizeEvery = 19

// KeyOrder is the order in which a load writes new keys.
type KeyOrder string

// Key orders.
const (
	Ascending  KeyOrder = "ascending"
	Descending KeyOrder = "descending"
	Shuffled   KeyOrder = "shuffled"
)

// RealSize describes the hardware and the load of a real-size run. Rates are in production bytes
// per second, and sizes of values in simulated bytes.
type RealSize struct {
	// Enabled is true in a real-size run. In other runs, all fields are zero.
	Enabled bool
	// Bandwidth is that of the stores' links.
	Bandwidth uint64
	// DiskBandwidth is that of their disks.
	DiskBandwidth uint64
	// NewStoreBandwidth is that of the store that joins.
	NewStoreBandwidth uint64
	// Order is the order of the keys.
	Order KeyOrder
	// FillRate is the write rate while the first region fills and splits.
	FillRate uint64
	// JoinRate is the write rate while the new store is filled.
	JoinRate uint64
	// ValueBytes is the size of the values at these two rates. One value stands for a batch.
	ValueBytes int
	// SmallPutsPerSecond is the rate of puts while a store restarts.
	SmallPutsPerSecond int
	// SmallValueBytes is the size of their values.
	SmallValueBytes int
	// Downtime is how long that store is down.
	Downtime time.Duration
}

// megabit is a bandwidth of 1 Mbit/s, in bytes per second.
const megabit = 1_000_000 / 8

// realSizeStreams returns the knobs of a real-size run.
func (k *Knobs) realSizeStreams(cfg Params) []knobStream {
	r := &k.RealSize
	on := cfg.IsRealSize()
	slowLink := oneOf[uint64](50*megabit, 50*megabit, 100*megabit, 200*megabit)
	joinRate := func(rng *rand.Rand, _ uint64) uint64 { return r.NewStoreBandwidth / 6 >> rng.IntN(3) }
	return []knobStream{{id: 0x4ea1, rows: []row{
		{name: "real-size", knob: newKnob(&r.Enabled, fixed(on))},
		{name: "real-size.bandwidth", knob: newKnob(&r.Bandwidth, when(on, doubled[uint64](1000*megabit, 3)))},
		{name: "real-size.disk", knob: newKnob(&r.DiskBandwidth, when(on, doubled[uint64](256<<20, 3)))},
		// At 50 Mbit/s, copying one full region takes longer than an operator's timeout.
		{
			name: "real-size.new-store",
			knob: newKnob(&r.NewStoreBandwidth, when(on, slowLink)),
		},
		{name: "real-size.order", knob: newKnob(&r.Order, when(on, oneOf(Ascending, Descending, Shuffled)))},
		// A leader sends each byte to up to four followers, which the slowest link just allows.
		{name: "real-size.fill-rate", knob: newKnob(&r.FillRate, when(on, multiple[uint64](4<<20, 6)))},
		// This load takes at most a sixth of the new store's link, and a third if that store leads.
		{name: "real-size.join-rate", knob: newKnob(&r.JoinRate, when(on, joinRate))},
		{name: "real-size.value", knob: newKnob(&r.ValueBytes, when(on, between(700, 2000)))},
		// Each put is a log entry, so a store misses hundreds of entries, but only a fraction of a
		// region in bytes.
		{name: "real-size.small-puts", knob: newKnob(&r.SmallPutsPerSecond, when(on, between(60, 120)))},
		{name: "real-size.small-value", knob: newKnob(&r.SmallValueBytes, when(on, between(16, 100)))},
		{
			name: "real-size.downtime",
			knob: newKnob(&r.Downtime, when(on, oneOf(3*time.Second, 4*time.Second, 5*time.Second))),
		},
	}}}
}

// The bounds of a real-size run hold for these numbers of replicas.
const realSizeReplicasMin, realSizeReplicasMax = 3, 5

// RealSizeRequirements describes the clusters that can have a real-size run.
var RealSizeRequirements = fmt.Sprintf("%d to %d replicas, at most %d regions, and no joining nodes",
	realSizeReplicasMin, realSizeReplicasMax, fewRegions)

// IsRealSize reports whether the run is a real-size run.
func (p Params) IsRealSize() bool {
	return p.PrefersRealSize() && p.Replicas >= realSizeReplicasMin && p.Replicas <= realSizeReplicasMax
}

// PrefersRealSize reports whether the run is a real-size run provided that its number of replicas
// allows that. A seed whose knobs all have their production values is not chosen, nor is a run with
// pins, which may break the bounds.
func (p Params) PrefersRealSize() bool {
	if p.Size == SizeSmall || p.Regions > fewRegions || p.Join > 0 {
		return false
	}
	eligible := p.AllowsProductionValues() && p.Faults && !p.isProductionSeed() && len(p.Pins) == 0
	// The remainder keeps the first run of a search small, because small runs find most bugs.
	return p.Size == SizeReal || (eligible && p.IsPeriodicSeed(RealSizeEvery, 2 /* remainder */))
}

// scaleDown divides the limits on amounts of data, and on their rates, by Scale. A few such limits
// keep their production values; TestRealSizeScalesAmountsOfData lists them with the reasons.
func (k *Knobs) scaleDown() {
	s := &k.Store
	scale(&s.RegionSplitBytes, &s.RegionSplitKeys, &s.LoadSplitBytes)
	scale(&s.LogCompactBytes, &s.LogRetainBytes, &s.LogStoreBytesMax, &s.LogCacheBytes)
	scale(&s.Append.MessageBytes, &s.Append.ApplyBytes, &s.Append.InflightBytes, &s.Append.UncommittedBytes)
	scale(&s.ScanBytesMax, &s.ScanKeysPerTurn, &s.TxnInlineBytes, &s.OpsBytesPerEntryMax, &s.MergeBytesMax)
	scale(&s.GarbageBytesMax, &s.HashBytesPerTick, &s.SplitCheckBytesPerTick)
	scale(&s.SnapshotChunkBytes, &s.SnapshotIngestBytes, &s.SnapshotTableBytes)
	scale(&s.SnapshotBytesPerTick, &s.SnapshotBusyBytesPerTick)

	p := &k.PD
	scale(&p.Rules.SplitBytes, &p.Rules.SplitKeys, &p.Rules.MergeBytes, &p.Rules.MergeKeys, &p.Rules.HotBytes)
	scale(&p.Merging.RegionBytesMax, &p.Merging.RegionKeysMax)
	scale(&p.Stores.RegionSplitBytes, &p.Stores.RegionSplitKeys)

	k.Traffic.PageBytes = s.ScanBytesMax
}

// scale divides limits by Scale. A limit never becomes 0, which would disable it.
func scale[T int | uint64](limits ...*T) {
	for _, limit := range limits {
		if *limit != 0 {
			*limit = max(1, *limit/Scale)
		}
	}
}
