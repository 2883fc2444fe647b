package engine

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// A segment of the log goes when Pebble has flushed the data in it, and no entry in it is needed any more. Entries of a
// region at rest would keep a segment for ever; they are copied to the end of the log if old segments consist mostly of
// what nobody needs. For each byte that is copied another one has become free. So the files of the log have no more than
//
//	2 × the entries that are there + logSizes.Spare    of what is flushed,
//	growMax × logSizes.Grow                            of what is not,
//
// and a few segments that are free or being written (wal.Options.FreeMax).

// growMax is how many times logSizes.Grow the log may have that is not flushed. Beyond that commits wait.
const growMax = 3

// release gives back segments that are not needed, and copies entries forward if it must. It says whether there is more
// to do, and copies logSizes.Move bytes at most.
func (t *engineLog) release(db database) (more bool, err error) {
	marker, err := markerOf(db)
	if err != nil {
		return false, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.entries.readers > 0 {
		t.flushed.Store(true) // next time
		return false, nil
	}
	segs := t.log.Segments()
	if len(segs) == 0 {
		return false, nil
	}
	last := len(segs) - 1 // it is still being written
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

// afterSync releases what it can if Pebble has flushed since the last call, a bit at a time.
func (t *engineLog) afterSync(db database) error {
	if !t.flushed.Load() || !t.flushed.Swap(false) {
		return nil
	}
	t.asked.Store(false)
	more, err := t.release(db)
	if more {
		t.flushed.Store(true)
	}
	return err
}

// bound keeps the log short: it writes what waits in memory if that is too much, and has Pebble flush if the log has
// become long.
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
	case !t.asked.Swap(true):
		_, err := db.(*pebble.DB).AsyncFlush() // only real disks have a bound
		return err
	}
	return nil
}

// moveFrom copies entries of a segment to the end of the log.
func (t *engineLog) moveFrom(segment uint32) error {
	var ops, buf []byte
	for _, region := range t.entries.regions {
		for _, e := range t.entries.of[region] {
			if e.at.Segment != segment {
				continue
			}
			var err error
			if buf, err = t.read(region, e, buf); err != nil {
				return fmt.Errorf("copy forward: %w", err)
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
