package engine

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic" //tidy:sync Pebble reports flushes from its own goroutines

	"github.com/cockroachdb/pebble/v2"
)

const (
	// memTableSize is the size of Pebble's memtable in simulation. Pebble always starts with a 256
	// KiB memtable and grows it up to the configured size, so only this value gives all memtables
	// the same size.
	memTableSize = 256 << 10
	// flushBytes is the most that a memtable may hold before it is flushed, so that Pebble never
	// finds it full. The remainder covers the empty skiplists and the random heights of their
	// nodes.
	flushBytes = 240 << 10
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

// flushScheduler decides when a simulated disk flushes and compacts. By default Pebble does so on
// its own goroutines, at times that depend on skiplist node heights drawn from an unseedable random
// source. Flushes determine which commits are durable, so they must depend on the commits alone.
type flushScheduler struct {
	disk *SimDisk
	db   database
	fs   *crashFS
	// pebbleFS is the file system that db uses.
	pebbleFS  *deferringFS
	log       *engineLog
	committed *atomic.Uint64
	// flushed is the number of commits that are durable in tables, or that syncLog has written.
	flushed uint64
	// nextSeq is the log sequence number of the following commit.
	nextSeq uint64
	// flushesStarted counts all flushes that Pebble has started.
	flushesStarted *atomic.Uint64
	// flushesRequested counts those that the scheduler requested. If the counts differ, Pebble has
	// flushed on its own, and the disk is no longer deterministic.
	flushesRequested uint64
	// pendingBytes is the number of bytes committed since the last flush, including entryBytes per
	// entry.
	pendingBytes int
	// memTableBytes is the memtable's share: everything except Raft entries, plus one marker per
	// commit.
	memTableBytes int
	// flushes counts flushes since the last compaction. The counter belongs to the disk so that it
	// survives crashes: recovery also flushes, and a disk that crashes often must not accumulate
	// small tables.
	flushes *int
	// tableBytes is the approximate size of all tables in bytes, excluding data overwritten before
	// the last compaction. The value depends only on the commits. Like the flush counter, it
	// belongs to the disk.
	tableBytes *int
	// writtenBytes is the disk's counter for SimDisk.WrittenBytes.
	writtenBytes *uint64
	// shrink is SimDisk.Shrink.
	shrink int
	// reclaimed is set if nothing was committed since reclaim compacted the tables.
	reclaimed bool
	// flushing is set from when a flush has synced the log until it ends. If the node exits in
	// between, because it cannot read its disk, all commits are durable.
	flushing bool
}

// start takes over a newly opened database, and flushes it if batches were replayed from the log.
func (s *flushScheduler) start(replayed bool) {
	s.flushesRequested = s.flushesStarted.Load()
	if replayed {
		s.flush()
		return
	}
	s.afterFlush()
}

// beforeCommit flushes the memtable if b might not fit.
func (s *flushScheduler) beforeCommit(b *Batch) {
	pebbleEntries := int(b.batch.Count()) + 1 // the commit adds the marker
	flushDue := s.pendingBytes+reservedBytes(b) > flushBytes>>s.shrink
	memTableFull := s.memTableBytes+b.pebbleBytes+pebbleEntries*entryBytesMax > flushBytes
	if s.pendingBytes > 0 && (flushDue || memTableFull || isLargeBatch(b)) {
		if n := s.flushesStarted.Load(); n != s.flushesRequested {
			panic(fmt.Sprintf("engine: commit %d: unscheduled Pebble flush at %d bytes",
				s.committed.Load(), s.pendingBytes))
		}
		s.flushOrCrash()
	}
	if isLargeBatch(b) {
		// Pebble starts to flush such a batch as soon as it is applied.
		panicIfFailed(s.fs.checkNewFiles(), "flush commit %d", s.committed.Load()+1)
	}
	s.reclaimed = false
	*s.writtenBytes += uint64(b.payloadBytes)
	s.pendingBytes += b.payloadBytes + b.Count()*entryBytes
	s.memTableBytes += b.pebbleBytes + pebbleEntries*entryBytes
}

// afterCommit flushes a large batch, which Pebble would otherwise flush at an arbitrary time. That
// flush may already be running, so its file operations are no crash points.
func (s *flushScheduler) afterCommit(b *Batch) {
	s.disk.lastSeq = s.log.log.Next() - 1
	if isLargeBatch(b) {
		s.flush()
	}
}

// reservedBytes returns the memtable space that Pebble would reserve for b if it also stored the
// Raft entries.
func reservedBytes(b *Batch) int { return b.payloadBytes + b.Count()*entryBytesMax }

func isLargeBatch(b *Batch) bool { return reservedBytes(b) > largeBatchBytes }

// seqForCommit returns the log sequence number of a commit, which must be the last flushed commit
// or a later one.
func (s *flushScheduler) seqForCommit(commit uint64) uint64 {
	next := s.log.log.Next()
	if s.flushing {
		return next - 1
	}
	if next-s.nextSeq != s.committed.Load()-s.flushed {
		panic(fmt.Sprintf("engine: log records %d to %d do not match commits %d to %d",
			s.nextSeq, next-1, s.flushed+1, s.committed.Load()))
	}
	return s.nextSeq - 1 + commit - s.flushed
}

// flush makes all commits durable and waits until Pebble is idle.
func (s *flushScheduler) flush() {
	panicIfFailed(s.fs.checkNewFiles(), "flush after commit %d", s.committed.Load())
	// As on a real disk, orderedFS syncs the log during the flush, if Pebble has anything to write.
	err := errors.Join(s.db.Flush(), s.log.log.Sync())
	s.flushing = err == nil
	panicIfFailed(err, "flush after commit %d", s.committed.Load())
	*s.tableBytes += s.pendingBytes
	s.afterFlush()
}

// flushOrCrash is like flush, but is an activity that may crash.
func (s *flushScheduler) flushOrCrash() {
	defer s.disk.beginActivity(flushActivity)()
	s.flush()
}

// syncLog makes all commits durable without a flush.
func (s *flushScheduler) syncLog() error {
	if err := s.log.log.Sync(); err != nil {
		return err
	}
	s.flushed = s.committed.Load()
	s.nextSeq = s.log.log.Next()
	return nil
}

// recycleLog starts a segment, flushes, and releases as many old segments as a disk would that
// tolerates no garbage. Their files are kept for recycling.
func (s *flushScheduler) recycleLog() {
	garbageBytes := s.log.sizes.GarbageBytes
	defer func() { s.log.sizes.GarbageBytes = garbageBytes }()
	s.log.sizes.GarbageBytes = 0
	s.log.startSegment()
	s.flush()
}

// reclaim is a pass of [Engine.Reclaim]. A simulated disk is small, so it compacts all tables if
// anything was committed, unless views are open, which would keep old values alive.
func (s *flushScheduler) reclaim(hasViews bool) {
	compacts := !hasViews && !s.reclaimed
	hasWork := compacts || s.log.isOversized()
	if !hasWork || s.fs.refusesNewFiles() {
		return
	}
	defer s.disk.beginActivity(reclaimActivity)()
	if compacts {
		s.reclaimed = true
		*s.flushes = compactFlushes // makes the next flush compact
	}
	s.flush()
	if s.log.isOversized() {
		s.shrinkLog()
	}
}

// shrinkLog removes the log's files as far as possible. It must follow a flush.
func (s *flushScheduler) shrinkLog() {
	s.flushing = true // the log is synced, and shrink adds records that are not commits
	hasSpace := func() bool { return true }
	err := s.log.shrink(s.db, hasSpace)
	panicIfFailed(err, "shrink log after commit %d", s.committed.Load())
	s.waitAndReleaseLog()
}

// afterFlush runs a compaction if one is due.
func (s *flushScheduler) afterFlush() {
	*s.flushes++
	if *s.flushes >= compactFlushes {
		*s.flushes = 0
		s.db.TestOnlyWaitForCleaning() // its progress decides whether Pebble syncs the directory
		// A corrupt block makes the compaction fail until it is excised; see TakeDamages.
		err := s.db.Compact(context.Background(), nil, keysEnd, false)
		if err != nil && !pebble.IsCorruptionError(err) {
			panic(&FailedError{Op: fmt.Sprintf("compact after commit %d", s.committed.Load()), Cause: err})
		}
		*s.tableBytes = 0
		_ = scan(s.db, nil, nil, func(k, v []byte) bool { // stops at the first corrupt block
			*s.tableBytes += len(k) + len(v)
			return true
		})
	}
	s.waitAndReleaseLog()
}

// waitAndReleaseLog waits for Pebble's background work and releases obsolete parts of the log.
func (s *flushScheduler) waitAndReleaseLog() {
	panicIfFailed(s.pebbleFS.removeObsolete(s.db), "remove obsolete files")
	for more := true; more; {
		var err error
		more, err = s.log.release(s.db)
		if more && err == nil {
			// Once the moved entries are durable, the old copies can be released.
			err = s.log.log.Sync()
		}
		panicIfFailed(err, "release log before commit %d", s.committed.Load())
	}
	s.pendingBytes = 0
	s.memTableBytes = 0
	s.flushing = false
	s.flushed = s.committed.Load()
	s.nextSeq = s.log.log.Next()
	s.flushesRequested = s.flushesStarted.Load()
}
