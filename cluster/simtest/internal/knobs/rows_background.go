package knobs

import (
	"slices"
	"time"
)

// backgroundStreams returns the knobs that cut background work into small parts, and those that
// keep clients from repairing its mistakes.
func (k *Knobs) backgroundStreams(cfg Params) []knobStream {
	enabled := cfg.AllowsProductionValues() && cfg.Regions <= fewRegions && cfg.Join == 0
	littleData := enabled && cfg.Workload != "churn"
	rows := slices.Concat(
		k.gcRows(enabled),
		k.workLimitRows(cfg, enabled, littleData),
		k.pdStorageRows(enabled, littleData),
		k.habitRows(enabled && cfg.Faults),
	)
	return []knobStream{{id: 0xbac6, rows: rows}}
}

// gcRows returns the knobs of the garbage collector of a transactional cluster.
func (k *Knobs) gcRows(enabled bool) []row {
	return []row{
		{
			name: "gc.interval",
			knob: newKnob(&k.GCInterval, when(enabled, doubled(50*ms, 3))),
		},
		// A short life time lets the safe point overtake transactions that are still running.
		{
			name: "gc.life-time",
			knob: newKnob(&k.PD.GCLifeTime, oneOf(100*ms, 300*ms, 300*ms, 2*time.Second)),
		},
		{
			name: "gc.finishes",
			knob: newKnob(&k.GCFinishes, oneOf(true, true, false)),
		},
	}
}

// workLimitRows returns the limits on the work that a store does or holds at one time. Some require
// that the regions hold little data.
func (k *Knobs) workLimitRows(cfg Params, enabled, littleData bool) []row {
	s := &k.Store
	tinyRegions := littleData && cfg.Workload != "txn"
	return []row{
		// Small sweeps stop and resume between the records of one key.
		{
			name:  "buffers.garbage-bytes",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.GarbageBytesMax, when(enabled, doubled(256, 8))),
		},
		// A merge has to wait until the source's followers have nearly caught up.
		{
			name:  "buffers.merge-bytes",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.MergeBytesMax, when(enabled, maybe(4, doubled(256, 4)))),
		},
		// A repair restarts the hash of a region several times per second, so regions must be tiny.
		{
			name:  "buffers.hash-bytes",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.HashBytesPerTick, when(tinyRegions, maybe(2, doubled(128, 4)))),
		},
		// Size scans reach the limit and have to thin out their candidates.
		{
			name:  "buffers.split-candidates",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.SplitCandidatesMax, when(enabled, maybe(2, doubled(8, 3)))),
		},
		// A peer that exceeds the limit drops the rest of the turn's messages.
		{
			name:  "buffers.messages",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.MessagesPerTurnMax, when(enabled, maybe(4, doubled(16, 2)))),
		},
		// Vote requests for the children of pending splits displace each other.
		{
			name:  "buffers.votes",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.PendingVotesMax, when(enabled, maybe(4, between(1, 2)))),
		},
		// A leader pauses replication to a follower until earlier appends are acknowledged.
		{
			name:  "buffers.inflight-bytes",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.Append.InflightBytes, when(enabled, maybe(4, doubled[uint64](512, 6)))),
		},
		// A leader that cannot commit soon rejects further proposals.
		{
			name:  "buffers.uncommitted",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.Append.UncommittedBytes, when(enabled, maybe(6, doubled[uint64](512, 6)))),
		},
		{
			name:  "buffers.reads",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.Append.WaitingReads, when(enabled, maybe(6, doubled(2, 3)))),
		},
		{
			name:  "buffers.flush",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&k.DiskShrink, when(littleData, maybe(4, between(1, 3)))),
		},
	}
}

// pdStorageRows returns the limits of PD's log, of its cache, and of its writes of regions.
func (k *Knobs) pdStorageRows(enabled, littleData bool) []row {
	p := &k.PD
	return []row{
		// A short log makes a lagging member need a snapshot.
		{
			name:  "pd.log-bytes",
			group: "pd",
			set:   "pd",
			knob:  newKnob(&p.LogBytesMax, when(enabled, maybe(4, doubled[uint64](512, 4)))),
		},
		{
			name:  "pd.cache-bytes",
			group: "pd",
			set:   "pd",
			knob:  newKnob(&p.LogCacheBytes, when(enabled, maybe(2, doubled[uint64](64, 4)))),
		},
		// PD's persisted regions trail its memory, so a new leader starts from an older view.
		{
			name:  "pd.region-flush",
			group: "pd",
			set:   "pd",
			knob:  newKnob(&p.RegionFlushMax, when(littleData, maybe(3, between(1, 4)))),
		},
	}
}

// habitRows returns the knobs that make clients leave work unfinished.
func (k *Knobs) habitRows(enabled bool) []row {
	return []row{
		// One in 4 to 32 calls of the most impatient clients gets a short deadline.
		{
			name: "traffic.impatience",
			knob: newKnob(&k.Impatience, when(enabled, maybe(2, doubled(4, 4)))),
		},
		// A key range without traffic has to recover from a fault without the help of requests.
		{
			name: "traffic.cold",
			knob: newKnob(&k.Cold, when(enabled, maybe(3, fixed(true)))),
		},
	}
}
