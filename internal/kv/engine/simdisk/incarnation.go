package simdisk

import (
	"errors"
	"fmt"
	"time"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/crashfs"
	"ordeal/internal/kv/engine/wal"
	"ordeal/internal/xrand"
)

const (
	// flushBytes is the most that a memtable may hold before it is flushed, so that Pebble never
	// finds it full. The remainder covers the empty skiplists and the random heights of their
	// nodes.
	flushBytes = engine.SimMemTableBytes - 16<<10
	// largeBatchBytes is the size above which a batch is flushed on its own. Pebble treats batches
	// larger than half a memtable specially, and rotates its log for them.
	largeBatchBytes = flushBytes / 2
	// entryBytesMax is the worst-case memtable overhead of an entry: a skiplist node of full
	// height. Pebble reserves this much when it accepts a batch.
	entryBytesMax = 200
	// entryBytes is the expected memtable overhead of an entry, plus a margin of 20 bytes: a node
	// takes 24 bytes, 8 per level (1.6 levels on average), and padding. By the Chernoff bound, the
	// probability that tall nodes overflow the space left by flushBytes is below e^-800.
	entryBytes = 64
	// compactFlushes is the number of flushes between compactions, and thus bounds the number of
	// tables that a read consults.
	compactFlushes = 8
)

// incarnation is a disk from an Open to the next crash or Close. It implements engine.Backend.
//
// It decides when the disk flushes and compacts. By default Pebble does so on its own goroutines,
// at times that depend on skiplist node heights drawn from an unseedable random source. Flushes
// determine which commits are durable, so they must depend on the commits alone.
type incarnation struct {
	disk   *Disk
	fs     *crashfs.FS
	db     *engine.Manual
	log    *wal.Log
	engine *engine.Engine
	// garbageBytes is the amount of garbage that the log may keep.
	garbageBytes int64
	// flushed is the number of commits that are durable in tables, or that syncLog has written.
	flushed uint64
	// nextSeq is the log sequence number of the following commit.
	nextSeq uint64
	// flushesRequested counts the requested flushes. If db.Flushes differs from it, Pebble has
	// flushed on its own, and the disk is no longer deterministic.
	flushesRequested uint64
	// pendingBytes is the number of bytes committed since the last flush, including entryBytes per
	// entry.
	pendingBytes int
	// memTableBytes is the memtable's share: everything except Raft entries, plus one marker per
	// commit.
	memTableBytes int
	// shrink is the value of Disk.Shrink when the disk was opened: flushes are due after 2^shrink
	// times less data.
	shrink int
	// reclaimed is set if nothing was committed since Reclaim compacted the tables.
	reclaimed bool
	// flushing is set from when a flush has synced the log until it ends. If the node exits in
	// between, because it cannot read its disk, all commits are durable.
	flushing bool
}

// start takes over a newly opened database, and flushes it if batches were replayed from the log.
func (s *incarnation) start(replayed bool) {
	s.flushesRequested = s.db.Flushes()
	if replayed {
		s.flush()
		return
	}
	s.afterFlush()
}

// BeforeCommit flushes the memtable if the batch might not fit.
func (s *incarnation) BeforeCommit(batch *engine.Batch) {
	b := batch.Measure()
	pebbleEntries := b.PebbleOps + 1 // the commit adds the marker
	flushDue := s.pendingBytes+reservedBytes(b) > flushBytes>>s.shrink
	memTableFull := s.memTableBytes+b.PebbleBytes+pebbleEntries*entryBytesMax > flushBytes
	if s.pendingBytes > 0 && (flushDue || memTableFull || isLargeBatch(b)) {
		if n := s.db.Flushes(); n != s.flushesRequested {
			panic(fmt.Sprintf("engine: commit %d: unscheduled Pebble flush at %d bytes",
				s.disk.Position(), s.pendingBytes))
		}
		s.flushOrCrash()
	}
	if isLargeBatch(b) {
		// Pebble starts to flush such a batch as soon as it is applied.
		engine.PanicIfFailed(s.fs.Check(engine.NewFileAccess), "flush commit %d", s.disk.Position()+1)
	}
	s.reclaimed = false
	s.disk.writtenBytes += uint64(b.Bytes)
	s.pendingBytes += b.Bytes + b.Ops*entryBytes
	s.memTableBytes += b.PebbleBytes + pebbleEntries*entryBytes
	s.disk.beginCommit(batch)
}

// AfterCommit flushes a large batch, which Pebble would otherwise flush at an arbitrary time. That
// flush may already be running, so its file operations are no crash points.
func (s *incarnation) AfterCommit(b engine.BatchSize) {
	s.disk.endCommit()
	s.disk.lastSeq = s.log.Next() - 1
	if isLargeBatch(b) {
		s.flush()
	}
}

// reservedBytes returns the memtable space that Pebble would reserve for b if it also stored the
// Raft entries.
func reservedBytes(b engine.BatchSize) int { return b.Bytes + b.Ops*entryBytesMax }

func isLargeBatch(b engine.BatchSize) bool { return reservedBytes(b) > largeBatchBytes }

// seqForCommit returns the log sequence number of a commit, which must be the last flushed commit
// or a later one.
func (s *incarnation) seqForCommit(commit uint64) uint64 {
	next := s.log.Next()
	if s.flushing {
		return next - 1
	}
	if next-s.nextSeq != s.disk.Position()-s.flushed {
		panic(fmt.Sprintf("engine: log records %d to %d do not match commits %d to %d",
			s.nextSeq, next-1, s.flushed+1, s.disk.Position()))
	}
	return s.nextSeq - 1 + commit - s.flushed
}

// flush makes all commits durable and waits until Pebble is idle.
func (s *incarnation) flush() {
	engine.PanicIfFailed(s.fs.Check(engine.NewFileAccess), "flush after commit %d", s.disk.Position())
	// As on a real disk, the log is synced during the flush, if Pebble has anything to write.
	err := errors.Join(s.db.Flush(), s.log.Sync())
	s.flushing = err == nil
	engine.PanicIfFailed(err, "flush after commit %d", s.disk.Position())
	s.disk.tableBytes += s.pendingBytes
	s.afterFlush()
}

// flushOrCrash is like flush, but is an activity that may crash.
func (s *incarnation) flushOrCrash() {
	defer s.disk.beginActivity(flushActivity)()
	s.flush()
}

// syncLog makes all commits durable without a flush.
func (s *incarnation) syncLog() error {
	if err := s.log.Sync(); err != nil {
		return err
	}
	s.flushed = s.disk.Position()
	s.nextSeq = s.log.Next()
	return nil
}

// recycleLog starts a segment, flushes, and releases as many old segments as a disk would that
// tolerates no garbage. Their files are kept for recycling.
func (s *incarnation) recycleLog() {
	garbageBytes := s.garbageBytes
	defer func() { s.garbageBytes = garbageBytes }()
	s.garbageBytes = 0
	s.db.StartSegment()
	s.flush()
}

// Reclaim implements engine.Backend. A simulated disk is small, so it compacts all tables if
// anything was committed, unless views are open, which would keep old values alive.
func (s *incarnation) Reclaim(demand engine.Demand, quiet bool) {
	if !quiet && !demand.LowSpace {
		return // commits still drive the compactions, which remove all garbage
	}
	compacts := s.engine.OpenViews() == 0 && !s.reclaimed
	hasWork := compacts || s.db.IsLogOversized()
	if !hasWork || s.fs.RefusesNewFiles() {
		return
	}
	defer s.disk.beginActivity(reclaimActivity)()
	if compacts {
		s.reclaimed = true
		s.disk.flushes = compactFlushes // makes the next flush compact
	}
	s.flush()
	if s.db.IsLogOversized() {
		s.shrinkLog()
	}
}

// shrinkLog removes the log's files as far as possible. It must follow a flush.
func (s *incarnation) shrinkLog() {
	s.flushing = true // the log is synced, and shrink adds records that are not commits
	engine.PanicIfFailed(s.db.ShrinkLog(), "shrink log after commit %d", s.disk.Position())
	s.waitAndReleaseLog()
}

// afterFlush runs a compaction if one is due.
func (s *incarnation) afterFlush() {
	s.disk.flushes++
	if s.disk.flushes >= compactFlushes {
		s.disk.flushes = 0
		engine.PanicIfFailed(s.db.Compact(), "compact after commit %d", s.disk.Position())
		s.disk.tableBytes = 0
		for k, v := range s.db.Pairs {
			s.disk.tableBytes += len(k) + len(v)
		}
	}
	s.waitAndReleaseLog()
}

// waitAndReleaseLog waits for Pebble's background work and releases obsolete parts of the log.
func (s *incarnation) waitAndReleaseLog() {
	engine.PanicIfFailed(s.db.RemoveObsolete(), "remove obsolete files")
	for more := true; more; {
		var err error
		more, err = s.db.ReleaseLog(s.garbageBytes)
		if more && err == nil {
			// Once the moved entries are durable, the old copies can be released.
			err = s.log.Sync()
		}
		engine.PanicIfFailed(err, "release log before commit %d", s.disk.Position())
	}
	s.pendingBytes = 0
	s.memTableBytes = 0
	s.flushing = false
	s.flushed = s.disk.Position()
	s.nextSeq = s.log.Next()
	s.flushesRequested = s.db.Flushes()
}

// MakeDurable implements engine.Backend. It always flushes, so that Pebble has no reason to start a
// flush of its own.
func (s *incarnation) MakeDurable(change engine.Activity) error {
	if change == engine.ExcisionActivity {
		s.flushOrCrash()
		return nil
	}
	if err := s.fs.Check(engine.NewFileAccess); err != nil {
		return err
	}
	if err := s.log.Sync(); err != nil {
		return err
	}
	s.flush()
	return nil
}

func (s *incarnation) Settle(_ engine.Activity, addedBytes uint64) error {
	s.disk.tableBytes += int(addedBytes)
	s.waitAndReleaseLog()
	return nil
}

func (s *incarnation) Check(a engine.Access) error          { return s.fs.Check(a) }
func (s *incarnation) Begin(a engine.Activity) (end func()) { return s.disk.beginActivity(a) }

func (s *incarnation) ForcesFallback() bool {
	return (s.disk.crashes != nil || s.disk.errors != nil) && xrand.OneIn(s.disk.Rand, fallbackOdds)
}

func (s *incarnation) UsedBytes() uint64 { return uint64(s.disk.tableBytes + s.pendingBytes) }

func (s *incarnation) FreeBytes() uint64 {
	usage, _ := s.fs.GetDiskUsage(crashfs.Dir) // never fails
	return usage.AvailBytes
}

// ScanCost implements engine.Meter. It counts the whole value, because its place depends on flushes.
func (*incarnation) ScanCost(valueBytes, _ int) int { return valueBytes }

// TakeLongestRead implements engine.Meter. Simulated reads take no time.
func (*incarnation) TakeLongestRead() time.Duration { return 0 }

func (*incarnation) ProbeRead() {}
