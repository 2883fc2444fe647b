package knobs

import (
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/internal/xrand"
)

// generalStreams returns the knobs of the environment and the read path.
func (k *Knobs) generalStreams(cfg Params) []knobStream {
	s := &k.Store
	bandwidth := when(cfg.AllowsProductionValues(), doubled[uint64](256<<20, 4))
	mayPreempt := cfg.Faults && cfg.AllowsProductionValues()
	return []knobStream{
		{id: 0x0b5e55ed, rows: slices.Concat(k.environmentRows(cfg), k.readRows(cfg))},
		// With a short timeout, clients often have to report that an operation was not executed.
		{id: 0x9a71e, rows: []row{
			{
				name:  "reads.op-timeout",
				group: "reads",
				set:   "op-timeout",
				knob:  newKnob(&k.Client.OpTimeout, randomOpTimeout),
			},
		}},
		// Without a fixed promise, a lease lasts almost an election timeout.
		{id: 0x1ea5e, rows: []row{
			{
				name:  "reads.lease-promise",
				group: "reads",
				set:   "leases",
				knob:  newKnob(&s.LeasePromise, fixed(time.Duration(0))).withSimplest(0),
			},
		}},
		// Nodes and clients lose the processor at one in 2 to 8 readings of their clocks.
		{id: 0x57a27e, rows: []row{
			{
				name:  "preemption",
				group: "clocks",
				knob:  newKnob(&k.PreemptionOdds, when(mayPreempt, maybe(2, doubled(2, 3)))),
			},
		}},
		// Links and disks carry 256 MiB to 2 GiB per second, so large messages and batches take
		// time.
		{id: 0xba2d, rows: []row{
			{
				name:  "net.bandwidth",
				group: "net",
				knob:  newKnob(&k.Bandwidth, bandwidth),
			},
			{
				name:  "disk.bandwidth",
				group: "disk",
				knob:  newKnob(&k.Disk.Bandwidth, bandwidth),
			},
		}},
	}
}

// environmentRows returns the knobs of the disks and the pace of a run.
func (k *Knobs) environmentRows(cfg Params) []row {
	s := &k.Store
	return []row{
		{
			name:  "disk",
			group: "disk",
			knob:  newKnob(&k.Disk, maybe(3, randomSlowDisk)),
		},
		// A follower that lags by more than 16 to 256 entries may need a snapshot.
		{
			name: "log-entries",
			set:  "log",
			knob: newKnob(&s.LogEntriesMax, doubled[uint64](16, 5)),
		},
		// Short timeouts cause more requests, and more writes with an unknown outcome.
		{
			name: "call-timeout",
			set:  "call-timeout",
			knob: newKnob(&k.Client.CallTimeout, doubled(60*ms, 5)),
		},
		// Short steps interleave more, and long ones batch more.
		{
			name: "turn",
			knob: newKnob(&k.TurnDelay, doubled(50*time.Microsecond, 4)),
		},
		// Regions split at 16 to 64 KiB, a size that only the workload "churn" is likely to reach.
		{
			name: "split-bytes",
			set:  "sizes",
			knob: newKnob(&s.RegionSplitBytes, when(cfg.hasSmallRegions(), doubled[uint64](16<<10, 3))).withSimplest(0),
		},
		// Fault durations do not scale with the tick, so one fault can span ten elections or
		// none.
		{
			name: "tick",
			set:  "tick",
			knob: newKnob(&s.TickInterval, randomTick),
		},
	}
}

// readRows returns the knobs that decide whether a stale read can happen, and whether a client is
// there to notice it.
func (k *Knobs) readRows(cfg Params) []row {
	s := &k.Store
	t := &k.Traffic
	// A run has 8 to 32 hot keys, and at least one per client.
	hotKeys := func(rng *rand.Rand, _ int) int { return max(xrand.Between(rng, 8, 32), cfg.Clients) }
	return []row{
		// The checker's running time is exponential in the number of clients per key, so runs
		// with more clients get more keys.
		{
			name: "traffic.hot-keys",
			knob: newKnob(&t.HotKeys, hotKeys),
		},
		{
			name: "traffic.think-max",
			knob: newKnob(&t.ThinkMax, maybe(2, multiple(ms, 10))),
		},
		// Without leases, every read is confirmed by a quorum.
		{
			name:  "reads.quorum",
			group: "reads",
			set:   "leases",
			knob:  newKnob(&s.QuorumReads, oneOf(true, false)).withSimplest(true),
		},
		// Real clocks drift much less, but a large drift exposes an incorrect lease sooner.
		{
			name:  "drift",
			group: "clocks",
			set:   "drift",
			knob:  newKnob(&s.ClockDrift, oneOf(0, 0.05, 0.3, 1, 1, 1)).withSimplest(0),
		},
		// Reads from followers get their read index from the leader, which is a separate path.
		{
			name:  "reads.from",
			group: "reads",
			knob:  newKnob(&k.ReadFrom, randomReadFrom),
		},
		// Read-only clients notice a deposed leader that still responds.
		{
			name:  "reads.readers",
			group: "reads",
			knob:  newKnob(&t.Readers, maybe(2, fixed(cfg.Clients/4))),
		},
	}
}

const (
	// One run in contentionOdds concentrates its clients on very few keys.
	contentionOdds = 5
	// contendedKeysMax bounds the number of hot keys in such a run.
	contendedKeysMax = 4
	// contendedClientsMax is the number of clients above which a run is exempt from contention.
	contendedClientsMax = 16
	// One run in largeDataOdds has large values. As many runs of churn have waves of many keys.
	largeDataOdds = 12
)

// clientStreams returns the knobs of the clients' load and protocol.
func (k *Knobs) clientStreams(cfg Params) []knobStream {
	faults := cfg.Faults
	small := cfg.Regions <= ManyRegions
	mayContend := small && cfg.Clients <= contendedClientsMax
	mayBurst := faults && small && cfg.Join == 0 && cfg.AllowsProductionValues()
	// Both shares of the clients are rounded up.
	half := cfg.Clients - cfg.Clients/2
	threeQuarters := cfg.Clients - cfg.Clients/4
	return []knobStream{
		// Several operations in one step use the same key only if there are very few keys.
		{id: 0xc20fd, rows: []row{
			{
				name: "traffic.crowd-keys",
				knob: newKnob(&k.contendedKeys, when(mayContend, maybe(contentionOdds, between(1, contendedKeysMax)))),
			},
		}},
		{id: 0x2054, rows: []row{
			{
				name: "traffic.burst",
				knob: newKnob(&k.Burst, when(mayBurst, randomBurst)),
			},
		}},
		// The other clients call stores directly, and learn the log position of each response.
		{id: 0xf207, rows: []row{
			{
				name:  "rpc.clients",
				group: "rpc",
				knob:  newKnob(&k.RPCClients, when(cfg.AllowsProductionValues(), maybe(3, oneOf(half, threeQuarters)))),
			},
			{
				name:  "rpc.faults",
				group: "rpc",
				knob:  newKnob(&k.RPCFaults, when(faults, ifSet(&k.RPCClients, randomStreamFaults))),
			},
		}},
		// Records that span pages, and many deleted keys, are expensive in the tiny regions of most
		// runs.
		{id: 0xda7a, rows: []row{
			{
				name: "traffic.value-bytes",
				knob: newKnob(&k.Traffic.LargeValueMax, when(mayBurst, maybe(largeDataOdds, oneOf(2000, 20_000)))),
			},
			{
				name: "traffic.wave-keys",
				knob: newKnob(&k.Traffic.WaveKeys, when(mayBurst, maybe(largeDataOdds, oneOf(400, 2000)))),
			},
		}},
	}
}
