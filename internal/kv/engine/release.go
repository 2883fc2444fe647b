package engine

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"ordeal/internal/kv/engine/wal"
	"ordeal/internal/xslices"
)

// A log segment is released once Pebble has flushed its data and it holds no live entries. The
// entries of an idle region would pin a segment forever, so they are copied to the end of the log
// when old segments are mostly garbage. Each copied byte frees at least one other byte. The size of
// the log files in bytes is therefore at most
//
//	2 × live entries + LogSizes.GarbageBytes for the flushed part, and
//	unflushedFactorMax × LogSizes.FlushBytes for the unflushed part,
//
// plus a few segments that are free or being written (wal.Options.FreeMax). An idle engine keeps
// less; see reclaim.go.

// unflushedFactorMax bounds the unflushed part of the log, as a multiple of FlushBytes. Beyond it,
// commits block.
const unflushedFactorMax = 3

// release frees obsolete segments and, if necessary, copies about MoveBytes bytes of live
// entries forward. It reports whether more work remains.
func (l *engineLog) release(db database) (more bool, err error) {
	marker, err := readMarker(db)
	if err != nil {
		return false, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.entries.readers > 0 {
		l.flushed.Store(true) // retry after the next sync
		return false, nil
	}
	l.refs.forgetFlushed(marker)
	flushed := l.releaseFlushed(marker)
	usedSize := func(s wal.Segment) int64 { return s.Bytes }
	if l.excessBytes(flushed, usedSize) <= l.sizes.GarbageBytes {
		return false, nil
	}
	return true, l.relocateEntries(flushed[0].Number)
}

// releaseFlushed releases the oldest segments that are flushed and have no live entries, and
// updates unflushedBytes. A segment is flushed if it ends at or before marker, the last record that
// Pebble has flushed. releaseFlushed returns the flushed segments that remain, up to the active one
// or the first one to which an unflushed record refers. The caller must hold the lock.
func (l *engineLog) releaseFlushed(marker uint64) []wal.Segment {
	segs := l.log.Segments()
	if len(segs) == 0 {
		return nil
	}
	last := 0 // the first segment that is needed even without live entries
	for last < len(segs)-1 && l.refs.lastReferrer[segs[last].Number] == 0 {
		last++
	}
	oldest := 0
	for oldest < last && segs[oldest].Last <= marker && l.entries.liveBytes[segs[oldest].Number] == 0 {
		oldest++
	}
	l.log.Release(segs[oldest].Number)

	unflushed := int64(0)
	for i := len(segs) - 1; i >= 0 && segs[i].Last > marker; i-- {
		unflushed += segs[i].Bytes
	}
	l.unflushedBytes.Store(unflushed)

	end := oldest
	for end < last && segs[end].Last <= marker {
		end++
	}
	return segs[oldest:end]
}

// excessBytes returns the amount by which the size of segs exceeds twice their live entries. The
// caller must hold the lock.
func (l *engineLog) excessBytes(segs []wal.Segment, size func(wal.Segment) int64) int64 {
	return xslices.Sum(segs, func(s wal.Segment) int64 { return size(s) - 2*l.entries.liveBytes[s.Number] })
}

// afterSync runs one step of release if Pebble has flushed since the last call or work remains.
func (l *engineLog) afterSync(db database) error {
	// The Load spares most syncs an atomic write.
	if !l.flushed.Load() || !l.flushed.Swap(false) {
		return nil
	}
	l.flushRequested.Store(false)
	more, err := l.release(db)
	if more {
		l.flushed.Store(true)
	}
	return err
}

// enforceLimits limits the size of the log: it syncs if too much is buffered in memory, and
// triggers a Pebble flush if too much is unflushed.
func (l *engineLog) enforceLimits(db database) error {
	if l.sizes.BufferBytes > 0 && l.log.BufferedBytes() > l.sizes.BufferBytes {
		if err := l.log.Sync(); err != nil {
			return err
		}
	}
	// Beyond the limit, a flush starts in the background. Far beyond it, the commit waits for one.
	grown := l.unflushedBytes.Load()
	limit := l.sizes.FlushBytes
	switch {
	case limit == 0 || grown < limit:
		return nil
	case grown > unflushedFactorMax*limit:
		if err := db.Flush(); err != nil {
			return err
		}
		return l.afterSync(db)
	}
	if alreadyRequested := l.flushRequested.Swap(true); alreadyRequested {
		return nil
	}
	_, err := db.(*pebble.DB).AsyncFlush() // only real disks set a limit
	return err
}

// relocateEntries copies a segment's live entries to the end of the log. It stops after the region
// at which it has copied MoveBytes bytes. It returns an error if the segment has no live entry, so
// each call makes progress, and the loops around it end. The caller must hold the lock.
func (l *engineLog) relocateEntries(segment uint32) error {
	var ops, buf []byte
	for _, region := range l.entries.regions {
		for _, e := range l.entries.byRegion[region] {
			if e.at.Segment != segment {
				continue
			}
			var err error
			buf, err = l.read(region, e, buf)
			if err != nil {
				return fmt.Errorf("move log entries: %w", err)
			}
			ops = appendPut(ops, position{region: region, index: e.index}, buf)
		}
		if int64(len(ops)) >= l.sizes.MoveBytes {
			break
		}
	}
	if len(ops) == 0 {
		return fmt.Errorf("move log entries: segment %d has none, but %d of its bytes count as live",
			segment, l.entries.liveBytes[segment])
	}
	l.append(ops, nil)
	return nil
}
