package engine

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// A log segment is released once Pebble has flushed its data and it holds no live entries. The
// entries of an idle region would pin a segment forever, so they are copied to the end of the log
// when old segments are mostly garbage. Each copied byte frees at least one other byte. The log
// files therefore hold at most
//
//	2 × live entries + logSizes.GarbageBytes  bytes that are flushed,
//	unflushedFactorMax × logSizes.FlushBytes  bytes that are not,
//
// plus a few segments that are free or being written (wal.Options.FreeMax).

// growMax bounds the unflushed part of the log, as a multiple of FlushBytes. Beyond it, commits
// block.
const growMax = 3

// release frees obsolete segments and, if necessary, copies about MoveBytes bytes of live
// entries forward. It reports whether more work remains.
func (t *engineLog) release(db database) (more bool, err error) {
	marker, err := markerOf(db)
	if err != nil {
		return false, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.entries.readers > 0 {
		t.flushed.Store(true) // retry after the next sync
		return false, nil
	}
	segs := t.log.Segments()
	if len(segs) == 0 {
		return false, nil
	}
	last := len(segs) - 1 // the active segment
	oldest := 0
	for oldest < last && segs[oldest].Last <= marker && t.entries.live[segs[oldest].Number] == 0 {
		oldest++
	}
	t.log.Release(segs[oldest].Number)
	unflushed := int64(0)
	for i := last; i >= 0 && segs[i].Last > marker; i-- {
		unflushed += segs[i].Bytes
	}
	t.grown.Store(unflushed)
	var total, live int64
	for i := oldest; i < last && segs[i].Last <= marker; i++ {
		total, live = total+segs[i].Bytes, live+t.entries.live[segs[i].Number]
	}
	if total <= 2*live+t.sizes.Spare {
		return false, nil
	}
	return true, t.moveFrom(segs[oldest].Number)
}

// afterSync runs one step of release if Pebble has flushed since the last call or work remains.
func (t *engineLog) afterSync(db database) error {
	if !t.flushed.Load() || !t.flushed.Swap(false) {
		return nil
	}
	t.flushRequested.Store(false)
	more, err := t.release(db)
	if more {
		t.flushed.Store(true)
	}
	return err
}

// bound limits the size of the log: it syncs if too much is buffered in memory, and triggers a
// Pebble flush if too much is unflushed.
func (t *engineLog) bound(db database) error {
	if t.sizes.Wait > 0 && t.log.Waiting() > t.sizes.Wait {
		if err := t.log.Sync(); err != nil {
			return err
		}
	}
	grown, most := t.grown.Load(), t.sizes.Grow
	switch {
	case most == 0 || grown < most:
	case grown > growMax*most:
		if err := db.Flush(); err != nil {
			return err
		}
		return t.afterSync(db)
	case !t.flushRequested.Swap(true):
		_, err := db.(*pebble.DB).AsyncFlush() // only real disks set a limit
		return err
	}
	return nil
}

// moveFrom copies a segment's live entries to the end of the log.
func (t *engineLog) moveFrom(segment uint32) error {
	var ops, buf []byte
	for _, region := range t.entries.regions {
		for _, e := range t.entries.of[region] {
			if e.at.Segment != segment {
				continue
			}
			var err error
			if buf, err = t.read(region, e, buf); err != nil {
				return fmt.Errorf("move log entries: %w", err)
			}
			ops = appendPut(ops, position{region, e.index}, buf)
		}
		if int64(len(ops)) >= t.sizes.Move {
			break
		}
	}
	t.append(ops, nil)
	return nil
}
