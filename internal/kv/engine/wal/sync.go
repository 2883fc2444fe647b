package wal

import (
	"errors"
	"fmt"
)

const (
	// spareBuffersMax is the number of chunk buffers kept for reuse.
	spareBuffersMax = 4
	// spareBufferBytesMax is the size of the largest buffer that is kept.
	spareBufferBytesMax = 8 << 20
)

// Sync makes all previously appended records durable. Calls that arrive during a write share the
// next write (group commit). After an error, every later Sync fails.
func (l *Log) Sync() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := l.next - 1
	for l.synced < last && l.err == nil {
		if l.writeInProgress {
			l.writeDone.Wait()
			continue
		}
		l.writeTail()
	}
	return l.err
}

// Err returns the error with which a write has failed, or nil.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// writeTail writes the buffered records. The caller must hold the lock, which is released during
// the write. No other write may be in progress. A failure is recorded in l.err. Waiters are woken
// in either case.
func (l *Log) writeTail() {
	upTo := l.next - 1
	l.writeInProgress = true
	l.writing = l.tail
	l.tail = nil
	l.bufferedBytes = 0
	err := l.writeUnlocked(upTo)
	l.writeInProgress = false
	if err != nil {
		l.err = fmt.Errorf("wal: records from %d on may be lost: %w", l.synced+1, err)
	} else {
		l.synced = upTo
		for _, c := range l.writing {
			if len(l.spareBuffers) < spareBuffersMax && cap(c.data) <= spareBufferBytesMax {
				l.spareBuffers = append(l.spareBuffers, c.data)
			}
		}
		l.writing = nil
		l.freeReleased()
	}
	l.writeDone.Broadcast()
}

// writeUnlocked writes l.writing without the lock. It takes the lock again even if the file system
// panics, as it does on a full disk, because the caller's deferred unlock would hide that panic.
func (l *Log) writeUnlocked(upTo uint64) error {
	l.mu.Unlock()
	defer l.mu.Lock()
	return l.write(l.writing, upTo)
}

// write writes and syncs each chunk in order, then writes the mark. It assigns a file to each
// segment that has none, and syncs the directory if that file is new. upTo is the last record's
// sequence number. The caller must not hold the lock.
func (l *Log) write(chunks []chunk, upTo uint64) error {
	for _, c := range chunks {
		s := c.seg.slot
		created := false
		if s == nil {
			var err error
			s, created, err = l.acquireSlot()
			if err != nil {
				return err
			}
			s.header = header{number: c.seg.number, first: c.seg.first, oldest: l.oldestSegment()}
			s.header.encode(c.data)
		}
		if err := l.writeChunk(s, c); err != nil {
			return fmt.Errorf("write %s: %w", s.name, err)
		}
		if created {
			if err := l.dir.Sync(); err != nil {
				return fmt.Errorf("create %s: %w", s.name, err)
			}
		}
		l.mu.Lock()
		c.seg.slot = s
		l.oldestNeeded = s.header.oldest
		c.seg.fileBytes = s.fileSize
		l.mu.Unlock()
	}
	return l.mark.write(upTo)
}

// writeChunk writes and syncs a chunk, preallocating more of the file if the chunk extends it.
// Preallocation rounds up to a multiple of PreallocBytes, but not beyond the segment's size.
func (l *Log) writeChunk(s *slot, c chunk) error {
	end := c.off + int64(len(c.data))
	if fill := int64(l.opts.PreallocBytes); fill > 0 && end > s.fileSize {
		rounded := (end + fill - 1) / fill * fill
		if err := s.preallocate(min(rounded, c.seg.size), len(c.data)); err != nil {
			return err
		}
	}
	if _, err := s.WriteAt(c.data, c.off); err != nil {
		return err
	}
	s.fileSize = max(s.fileSize, end)
	return s.Sync()
}

// oldestSegment returns the number of the oldest live segment. The caller must not hold the lock.
func (l *Log) oldestSegment() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.segs[0].number
}

// acquireSlot returns a file for a new segment: one that the newest header on disk no longer needs,
// or else a new one. It removes free files in excess of FreeMax. If created is true, the caller
// must sync the directory. The caller must not hold the lock.
func (l *Log) acquireSlot() (found *slot, created bool, err error) {
	l.mu.Lock()
	var excess []*slot
	keep := l.free[:0]
	for _, s := range l.free {
		switch {
		case s.header.number >= l.oldestNeeded:
			// Recovery would still look for this segment.
			keep = append(keep, s)
		case found == nil:
			found = s
		case len(keep) >= l.opts.FreeMax:
			excess = append(excess, s)
		default:
			keep = append(keep, s)
		}
	}
	l.free = keep
	l.mu.Unlock()

	for _, s := range excess {
		if err := l.remove(s); err != nil {
			return nil, false, err
		}
	}
	if found != nil {
		return found, false, nil
	}
	l.lastSlotNumber++
	name := slotName(l.lastSlotNumber)
	f, err := l.dir.Open(name)
	if err != nil {
		return nil, false, fmt.Errorf("create %s: %w", name, err)
	}
	return &slot{File: f, name: name}, true, nil
}

// Close syncs the log and the mark, and closes the files.
func (l *Log) Close() error {
	err := l.Sync()
	err = errors.Join(err, l.mark.file.Sync())
	return errors.Join(err, l.closeFiles())
}

// closeFiles closes all files without syncing them. The log is unusable afterward.
func (l *Log) closeFiles() (err error) {
	for _, s := range l.segs {
		if s.slot != nil {
			err = errors.Join(err, s.slot.Close())
		}
	}
	for _, s := range l.free {
		err = errors.Join(err, s.Close())
	}
	l.segs = nil
	l.free = nil
	return errors.Join(err, l.mark.close())
}
