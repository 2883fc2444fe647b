package engine

import "ordeal/internal/kv/engine/wal"

// A busy engine trades space for speed: it recycles log files, flushes only full memtables, and
// compacts only levels that have outgrown their targets. All of that is driven by commits, so
// without them the garbage would stay forever. Reclaim removes it in passes:
//
//  1. The log's free files are removed, which needs no space.
//  2. The memtable is flushed, and the log is cut down to at most twice its live Raft entries plus
//     LogSizes.IdleBytes.
//  3. Tables are compacted where that frees enough to justify the rewrite (reclaim_tables.go),
//     and then blob files (blobs_real.go).
//  4. Caches and free memory are returned to the operating system (reclaim_real.go).
//
// Each step decides from the state on the disk, so it resumes after a restart, and does nothing
// when it is repeated.

// quietFactor defines a quiet engine: between two calls of Reclaim, it commits at most
// quietFactor × LogSizes.IdleBytes bytes.
const quietFactor = 4

// Demand describes the state of the node that calls Reclaim.
type Demand struct {
	// LowSpace is set if the disk is nearly full. Space is then reclaimed even from a busy engine,
	// and at a higher cost.
	LowSpace bool
	// FewReads is set if the node has too few requests to need caches.
	FewReads bool
}

// Reclaim starts a pass that frees space and memory. If the engine has been busy since the last call and
// has enough space, the pass only compacts what is certainly garbage.
//
// One goroutine should call it periodically. On a real disk, the pass
// runs in the background. On a simulated disk, it is complete when Reclaim returns, and may have
// made all commits durable.
func (e *Engine) Reclaim(d Demand) {
	written := e.log.writtenBytes.Load()
	quiet := written-e.writtenAtReclaim <= quietFactor*e.log.sizes.IdleBytes
	e.writtenAtReclaim = written
	if !e.isInert() { // an inert engine must not change the disk
		e.backend.Reclaim(d, quiet)
	}
}

// liveBytes returns the space that the live Raft entries occupy in the log.
func (l *engineLog) liveBytes() (total int64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	//tidy:maporder a sum does not depend on the order
	for _, n := range l.entries.liveBytes {
		total += n
	}
	return total
}

// shrunkSegments is the number of nearly empty segments that shrink leaves.
const shrunkSegments = 2

// isOversized reports whether the log's files are larger than an idle engine may keep them. It
// returns false after shrink, until more is committed.
func (l *engineLog) isOversized() bool {
	allowed := 2*l.liveBytes() + l.sizes.IdleBytes + shrunkSegments*int64(l.sizes.PreallocBytes)
	return l.log.FileBytes() > allowed
}

// shrink flushes Pebble and removes the log's existing segments, oldest first, until the rest are
// at least half live. It may run concurrently with commits. It calls hasSpace before each step that
// copies entries, and stops copying if that returns false.
func (l *engineLog) shrink(db database, hasSpace func() bool) error {
	l.mu.Lock()
	flushedSeq := l.log.Next() - 1
	if len(l.applying) > 0 {
		flushedSeq = l.applying[0] - 1 // the flush may miss this batch
	}
	l.log.Roll()
	l.mu.Unlock()
	// Otherwise the new segment would recycle a large file.
	if err := l.log.RemoveFree(); err != nil {
		return err
	}
	if err := db.Flush(); err != nil {
		return err
	}
	marker, err := readMarker(db)
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.refs.forgetFlushed(marker)
	l.mu.Unlock()
	for more := true; more; {
		more, err = l.shrinkStep(flushedSeq, hasSpace())
		if err != nil {
			return err
		}
		if err := l.syncAndRemoveFree(); err != nil {
			return err
		}
	}
	// Only the header of a new segment makes the released files removable.
	l.startSegment()
	return l.syncAndRemoveFree()
}

// shrinkStep releases the oldest segments that have no live entries and end at or before record
// flushedSeq. If the other flushed segments are mostly garbage and mayCopy is set, it copies some
// entries forward and reports that more work remains.
func (l *engineLog) shrinkStep(flushedSeq uint64, mayCopy bool) (more bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.entries.readers > 0 {
		return false, nil // the next pass continues
	}
	if segs := l.log.Segments(); len(segs) == 0 || segs[len(segs)-1].Last <= flushedSeq {
		l.append(nil, nil) // starts a segment, since the last one cannot be released
	}
	flushed := l.releaseFlushed(flushedSeq)
	fileSize := func(s wal.Segment) int64 { return s.FileBytes }
	if !mayCopy || l.excessBytes(flushed, fileSize) <= 0 {
		return false, nil
	}
	return true, l.relocateEntries(flushed[0].Number)
}

// startSegment starts a new segment with an empty record.
func (l *engineLog) startSegment() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.log.Roll()
	l.append(nil, nil)
}

// syncAndRemoveFree syncs the log, which completes pending releases, and removes the files that are
// no longer needed.
func (l *engineLog) syncAndRemoveFree() error {
	if err := l.log.Sync(); err != nil {
		return err
	}
	return l.log.RemoveFree()
}
