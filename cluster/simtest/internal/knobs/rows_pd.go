package knobs

import (
	"math/rand/v2"
	"time"

	"ordeal/pd"
)

// PD's knobs depend on the stores' heartbeat intervals and split sizes, so they follow the stores'
// rows in the table.

// pdStreams returns the knobs of PD's own Raft group.
func (k *Knobs) pdStreams() []knobStream {
	p := &k.PD
	return []knobStream{
		// PD's log is short, so that a member needs a snapshot after a long outage.
		{id: 0x3e3be75, rows: []row{
			// A single member has no failover, so PD is unavailable whenever that member is down.
			{
				name:  "pd.members",
				group: "pd",
				set:   "pd",
				knob:  newKnob(&k.PDs, oneOf(1, 3, 3, 3)).withSimplest(1),
			},
			// PD's tick is independent of the stores', so its elections may be faster or slower
			// than theirs.
			{
				name:  "pd.tick",
				group: "pd",
				set:   "pd",
				knob:  newKnob(&p.Tick, doubled(10*ms, 4)).withSimplest(10 * ms),
			},
			{
				name:  "pd.log-entries",
				group: "pd",
				set:   "pd",
				knob:  newKnob(&p.LogEntriesMax, doubled[uint64](4, 7)),
			},
		}},
	}
}

// schedulingStreams returns the knobs of PD's timeouts and schedulers.
func (k *Knobs) schedulingStreams(cfg Params) []knobStream {
	s := &k.Store
	p := &k.PD
	// A store is disconnected after 3 to 8 missed heartbeats, and down after up to 4 times as long.
	disconnect := func(rng *rand.Rand, _ time.Duration) time.Duration {
		missed := 3 + rng.IntN(6)
		return max(500*ms, time.Duration(missed*s.StoreHeartbeatTicks)*k.tickFor(cfg))
	}
	down := func(rng *rand.Rand, _ time.Duration) time.Duration {
		return p.StoreDisconnectAfter * time.Duration(1+rng.IntN(4))
	}
	// An operator has up to 4 steps of up to 2 heartbeats each. With less time, PD would repeat
	// some moves forever.
	timeout := func(rng *rand.Rand, _ time.Duration) time.Duration {
		needed := time.Duration(4*2*s.RegionHeartbeatTicks) * k.tickFor(cfg)
		return max(3*time.Second, needed) << rng.IntN(4)
	}
	return []knobStream{
		// With long timeouts, PD waits until a fault is over. With short timeouts, PD replaces
		// replicas during the fault.
		{id: 0xd21fe2, rows: []row{
			{
				name: "scheduling.short-timeouts",
				set:  "scheduling",
				knob: newKnob(&k.shortPDTimeouts, coin),
			},
			{
				name: "scheduling.disconnect",
				set:  "scheduling",
				knob: newKnob(&p.StoreDisconnectAfter, ifSet(&k.shortPDTimeouts, disconnect)),
			},
			{
				name: "scheduling.down",
				set:  "scheduling",
				knob: newKnob(&p.StoreDownAfter, ifSet(&k.shortPDTimeouts, down)),
			},
			{
				name: "scheduling.operator-timeout",
				set:  "scheduling",
				knob: newKnob(&p.OperatorTimeout, maybe(2, timeout)),
			},
			// Thresholds of 256 B/s to 8 KiB/s let the light traffic of a run make regions hot.
			{
				name: "scheduling.hot-bytes",
				set:  "scheduling",
				knob: newKnob(&p.Rules.HotBytes, maybe(2, doubled[uint64](256, 6))).withSimplest(0),
			},
			{
				name: "scheduling.joint",
				set:  "scheduling",
				knob: newKnob(&k.jointChanges, coin),
			},
			// Location labels make PD isolate the replicas of a region. With 2 zones, 3 replicas
			// cannot all be apart.
			{
				name: "scheduling.zones",
				set:  "scheduling",
				knob: newKnob(&k.zones, maybe(2, between(2, 4))),
			},
			{
				name: "scheduling.racks",
				set:  "scheduling",
				knob: newKnob(&k.racks, ifSet(&k.zones, maybe(2, between(1, 2)))),
			},
		}},
		// The light traffic and the few leaders of a run would otherwise rarely be spread.
		{id: 0xb0517, rows: []row{
			{
				name: "scheduling.busy-percent",
				set:  "scheduling",
				knob: newKnob(&p.BusyPercent, oneOf(0, 0, 0, 0, 20, 80)),
			},
		}},
	}
}

// mergeStreams returns the knobs that let PD decide on splits and merges.
func (k *Knobs) mergeStreams(cfg Params) []knobStream {
	s := &k.Store
	return []knobStream{
		// With this knob, PD decides when to split regions, and the stores only measure them.
		{id: 0x517e5, rows: []row{
			{
				name: "scheduling.splits",
				set:  "scheduling",
				knob: newKnob(&k.pdSplits, ifSet(&s.RegionSplitBytes, oneOf(false, true))),
			},
		}},
		{id: 0x3e26e, rows: []row{
			{
				name:  "sizes.pd-merging",
				group: "sizes",
				set:   "sizes",
				knob:  newKnob(&k.merging, when(cfg.hasSmallRegions(), maybe(2, randomMerging))).withSimplest(pd.Merging{}),
			},
		}},
	}
}
