package knobs

import (
	"slices"
	"time"

	"ordeal/system/store"
)

// snapshotStreams returns the knobs of snapshots.
func (k *Knobs) snapshotStreams(cfg Params) []knobStream {
	s := &k.Store
	plain := cfg.Join == 0 && cfg.Regions <= ManyRegions
	mayBeSlow := plain && regionBytes[cfg.Workload] > 0
	return []knobStream{
		// Small chunks and low rates let other events happen while a snapshot is being sent.
		{id: 0x54ea305, rows: []row{
			// With the smallest chunks, even a region of a few keys needs several.
			{
				name: "snapshots.chunk",
				set:  "snapshots",
				knob: newKnob(&s.SnapshotChunkBytes, doubled(64, 13)),
			},
			// With a window of 1, every chunk waits for the acknowledgment of the previous one.
			{
				name: "snapshots.window",
				set:  "snapshots",
				knob: newKnob(&s.SnapshotWindow, doubled(1, 4)),
			},
			{
				name: "snapshots.sending",
				set:  "snapshots",
				knob: newKnob(&s.SnapshotsSendingMax, between(1, 8)),
			},
			// A store at this limit refuses snapshots, so their senders have to retry.
			{
				name: "snapshots.receiving",
				set:  "snapshots",
				knob: newKnob(&s.SnapshotsReceivingMax, between(1, 4)),
			},
			{
				name: "snapshots.rate",
				set:  "snapshots",
				knob: newKnob(&s.SnapshotBytesPerTick, maybe(2, doubled(1<<10, 5))),
			},
			// Consistency checks run every 8 to 128 ticks. The production interval is longer than a
			// typical run.
			{
				name: "check-ticks",
				set:  "snapshots",
				knob: newKnob(&s.ConsistencyCheckTicks, maybe(2, doubled(8, 5))).withSimplest(0),
			},
			// One second is the shortest valid interval, which gives PD traffic reports early in a
			// run.
			{
				name: "traffic-interval",
				set:  "traffic",
				knob: newKnob(&s.TrafficInterval, fixed(time.Second)),
			},
		}},
		// This knob sets how long the snapshot of a typical region takes, and overrides the
		// snapshot rate. A snapshot can take twice as long as a leader waits before it considers a
		// snapshot lost.
		{id: 0x510b5, rows: []row{
			{
				name: "snapshots.ticks",
				set:  "snapshots",
				knob: newKnob(&k.snapshotTicks, when(mayBeSlow, maybe(3, between(30, 79)))),
			},
		}},
		// With these sizes, even a region of a few keys is ingested, often as several tables.
		{id: 0x1269e57, rows: []row{
			{
				name: "snapshots.ingest",
				set:  "snapshots",
				knob: newKnob(&s.SnapshotIngestBytes, doubled(32, 9)),
			},
			{
				name: "snapshots.table",
				set:  "snapshots",
				knob: newKnob(&s.SnapshotTableBytes, doubled(1<<10, 8)),
			},
		}},
		{id: 0x1a7e5, rows: []row{
			{
				name: "snapshots.late",
				knob: newKnob(&k.LateSnapshots, when(plain, maybe(3, fixed(true)))),
			},
		}},
	}
}

// sizeStreams returns the knobs of the group "sizes" that configure the stores.
func (k *Knobs) sizeStreams(cfg Params) []knobStream {
	return []knobStream{
		{id: 0x51ce5, rows: slices.Concat(k.peerSizeRows(), k.regionSizeRows(cfg))},
	}
}

// peerSizeRows returns the side of a split that keeps the region's ID, and the limits of a peer's
// log, queue and lag.
func (k *Knobs) peerSizeRows() []row {
	s := &k.Store
	return []row{
		{
			name:  "sizes.right-derive",
			group: "sizes",
			set:   "sizes",
			knob:  newKnob(&s.RightDerive, coin),
		},
		// A short log is compacted while a follower lags, which then needs a snapshot.
		{
			name:  "sizes.log-bytes",
			group: "sizes",
			set:   "sizes",
			knob:  newKnob(&s.LogRetainBytes, maybe(3, doubled[uint64](1<<10, 5))),
		},
		// With a small cache, entries for lagging followers are read back from disk.
		{
			name:  "sizes.cache-bytes",
			group: "sizes",
			set:   "sizes",
			knob:  newKnob(&s.LogCacheBytes, maybe(2, doubled[uint64](256, 6))),
		},
		// Each region gets room for 1 to 8 pending requests, so clients see ServerIsBusy.
		{
			name:  "sizes.waiting-max",
			group: "sizes",
			set:   "sizes",
			knob:  newKnob(&s.WaitingMax, maybe(4, multiple(store.RegionShare, 8))),
		},
		// The smaller the lag, the more often a learner under write load is refused promotion.
		{
			name:  "sizes.promote-lag",
			group: "sizes",
			set:   "sizes",
			knob:  newKnob(&s.PromoteLagMax, maybe(3, doubled[uint64](1, 6))),
		},
	}
}

// regionSizeRows returns the knobs with which stores measure, split and scan regions. Only some
// workloads get thresholds for splits.
func (k *Knobs) regionSizeRows(cfg Params) []row {
	s := &k.Store
	isSmall := cfg.hasSmallRegions()
	return []row{
		// With a small budget, a size scan spans several ticks, between which the region may
		// change.
		{
			name:  "sizes.check-bytes",
			group: "sizes",
			set:   "sizes",
			knob:  newKnob(&s.SplitCheckBytesPerTick, doubled(1<<10, 11)),
		},
		{
			name:  "sizes.split-keys",
			group: "sizes",
			set:   "sizes",
			knob:  newKnob(&s.RegionSplitKeys, when(isSmall, maybe(2, doubled[uint64](32, 3)))).withSimplest(0),
		},
		// With the smallest limits, every pair is a page of its own, and scans wait for later
		// turns.
		{
			name:  "sizes.scan-bytes",
			group: "sizes",
			set:   "sizes",
			knob:  newKnob(&s.ScanBytesMax, maybe(3, doubled(1, 9))),
		},
		// Stores then measure regions only if a split or a merge may depend on it; see resolvePD.
		{
			name:  "sizes.measure",
			group: "sizes",
			set:   "sizes",
			knob:  newKnob(&s.MeasureSizes, fixed(false)).withSimplest(false),
		},
	}
}

// bufferStreams returns the knobs of buffers and batches.
func (k *Knobs) bufferStreams() []knobStream {
	s := &k.Store
	return []knobStream{
		{id: 0xb0ffe25, rows: k.bufferRows()},
		{id: 0x5ca9b0d, rows: []row{
			{name: "sizes.scan-keys", set: "sizes", knob: newKnob(&s.ScanKeysPerTurn, maybe(2, doubled(8, 6)))},
			{name: "sizes.inline-bytes", set: "sizes", knob: newKnob(&s.TxnInlineBytes, oneOf(0, 1, 16, 255))},
		}},
		{id: 0xca115, rows: []row{
			// Lookups, splits and timestamps compete for the calls.
			{
				name:  "buffers.pd-calls",
				group: "buffers",
				set:   "buffers",
				knob:  newKnob(&s.PDCallsMax, maybe(3, doubled(8, 2))),
			},
			// A replica skips a check while its store hashes other regions.
			{
				name:  "buffers.hashes",
				group: "buffers",
				set:   "buffers",
				knob:  newKnob(&s.HashesMax, maybe(4, between(1, 3))),
			},
		}},
		{id: 0x10ad5917, rows: k.loadSplitRows()},
		{id: 0x106e7a1, rows: k.logRetentionRows()},
		// With short periods, stores reclaim space between the faults of a run.
		{id: 0x59ace, rows: []row{
			{
				name:  "buffers.reclaim-ticks",
				group: "buffers",
				set:   "buffers",
				knob:  newKnob(&s.ReclaimTicks, maybe(4, doubled(5, 4))),
			},
			{
				name:  "buffers.idle-log",
				group: "buffers",
				set:   "buffers",
				knob:  newKnob(&s.LogIdleBytes, maybe(2, doubled[uint64](256, 4))),
			},
		}},
	}
}

// loadSplitRows returns the knobs with which stores split hot regions.
func (k *Knobs) loadSplitRows() []row {
	s := &k.Store
	return []row{
		{
			name:  "sizes.load-requests",
			group: "sizes",
			set:   "sizes",
			knob:  newKnob(&s.LoadSplitRequests, doubled[uint64](5, 4)).withSimplest(0),
		},
		{
			name:  "sizes.load-bytes",
			group: "sizes",
			set:   "sizes",
			knob:  newKnob(&s.LoadSplitBytes, maybe(8, doubled[uint64](4<<10, 4))),
		},
		// The workloads spread their requests, so no region would reach the production share.
		{
			name:  "sizes.load-percent",
			group: "sizes",
			set:   "sizes",
			knob:  newKnob(&s.LoadSplitPercent, doubled[uint64](10, 2)),
		},
		{
			name:  "sizes.load-window",
			group: "sizes",
			set:   "sizes",
			knob:  newKnob(&s.LoadSplitTicks, doubled(5, 3)),
		},
	}
}

// logRetentionRows returns the knobs with which leaders retain entries for lagging followers.
func (k *Knobs) logRetentionRows() []row {
	s := &k.Store
	return []row{
		{
			name:  "buffers.compact-entries",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.LogCompactEntries, maybe(4, doubled[uint64](16, 3))),
		},
		{
			name:  "buffers.compact-bytes",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.LogCompactBytes, maybe(4, doubled[uint64](2<<10, 5))),
		},
		// After a short grace period, sizes.log-bytes limits the log for a follower that is down.
		{
			name:  "buffers.log-grace",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.LogGraceTicks, doubled(1, 6)),
		},
		// The budget holds 32 to 512 entries.
		{
			name:  "buffers.log-budget",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.LogStoreBytesMax, maybe(4, doubled[uint64](32<<10, 5))),
		},
	}
}

// bufferRows returns limits whose production values a run would almost never reach.
func (k *Knobs) bufferRows() []row {
	s := &k.Store
	return []row{
		// With 2 to 16 pending syncs allowed, a slow disk soon stalls the store.
		{
			name:  "buffers.barriers",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.BarriersMax, maybe(8, doubled(2, 4))),
		},
		// Small limits spread the writes of one turn over several log entries.
		{
			name:  "buffers.ops",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.OpsPerEntryMax, maybe(3, doubled(1, 4))),
		},
		{
			name:  "buffers.ops-bytes",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.OpsBytesPerEntryMax, maybe(3, doubled(64, 6))),
		},
		// A lagging follower catches up in many appends, each of which can be lost.
		{
			name:  "buffers.message-bytes",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.Append.MessageBytes, maybe(3, doubled[uint64](64, 8))),
		},
		// Committed entries are applied over several Readys, so the applied index trails the commit
		// index.
		{
			name:  "buffers.apply-bytes",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.Append.ApplyBytes, maybe(3, doubled[uint64](64, 8))),
		},
		{
			name:  "buffers.inflight",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.Append.InflightMessages, maybe(3, doubled(1, 4))),
		},
		// With small batches, PD often has to commit a log entry before it can allocate an ID.
		{
			name:  "buffers.ids",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&k.PD.IDBatch, maybe(3, doubled[uint64](1, 6))),
		},
		// PD needs several ticks to check all regions, as it does in a large cluster.
		{
			name:  "buffers.regions-per-tick",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&k.PD.RegionsPerTick, maybe(3, doubled(1, 4))),
		},
		// Production has one entry in flight per region. With more, a leader change can lose
		// several.
		{
			name:  "buffers.entries",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&s.EntriesInFlightMax, doubled(1, 5)),
		},
		// IDs that cross 2^16 or 2^32 expose truncation and mistakes in the order of encoded keys.
		{
			name:  "buffers.first-id",
			group: "buffers",
			set:   "buffers",
			knob:  newKnob(&k.PD.FirstID, maybe(5, randomHighID)),
		},
	}
}

// hibernationStreams returns the knobs of hibernation.
func (k *Knobs) hibernationStreams() []knobStream {
	s := &k.Store
	t := &k.Traffic
	return []knobStream{
		// Small values find most bugs, because regions hibernate and wake all the time. A region in
		// use never hibernates, so in some runs all clients pause periodically.
		{id: 0x51ee9, rows: []row{
			{
				name:  "hibernate.ticks",
				group: "hibernate",
				set:   "hibernate",
				knob:  newKnob(&s.HibernateTicks, oneOf(0, 1, 1, 2, 3, 5, 10, 20)).withSimplest(0),
			},
			// Short intervals let hibernating regions renew their hibernation within a run.
			{
				name:  "hibernate.report-ticks",
				group: "hibernate",
				set:   "hibernate",
				knob:  newKnob(&s.HibernateReportTicks, doubled(20, 4)).withSimplest(20),
			},
			{
				name:  "hibernate.pause-for",
				group: "hibernate",
				knob:  newKnob(&t.PauseFor, ifSet(&s.HibernateTicks, maybe(2, k.randomPause))),
			},
			{
				name:  "hibernate.pause-every",
				group: "hibernate",
				knob:  newKnob(&t.PauseEvery, ifSet(&t.PauseFor, k.randomPauseInterval)),
			},
			// A run has few regions, so only low limits make its peers wait for the pacer.
			{
				name:  "hibernate.wakes-per-tick",
				group: "hibernate",
				set:   "hibernate",
				knob:  newKnob(&s.WakesPerTick, oneOf(2, 4, 32)),
			},
			{
				name:  "hibernate.awake-max",
				group: "hibernate",
				set:   "hibernate",
				knob:  newKnob(&s.AwakeMax, oneOf(8, 1024, 1024)),
			},
		}},
	}
}
