package wal

import (
	"errors"
	"fmt"
	"slices"
)

// FileBytes returns the total size of the segment files, including those kept for recycling.
func (l *Log) FileBytes() (total int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.segs {
		total += s.fileBytes
	}
	for _, s := range l.free {
		total += s.fileSize
	}
	return total
}

// Roll makes the next record start a new segment.
func (l *Log) Roll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.roll = true
}

// RemoveFree removes the files that are kept for recycling. The file of a released segment remains
// until a later segment has been started and synced, because the newest header still refers to it.
func (l *Log) RemoveFree() (err error) {
	var unneeded []*slot
	l.mu.Lock()
	l.free = slices.DeleteFunc(l.free, func(s *slot) bool {
		if s.header.number >= l.oldestNeeded {
			return false
		}
		unneeded = append(unneeded, s)
		return true
	})
	l.mu.Unlock()
	for _, s := range unneeded {
		err = errors.Join(err, l.remove(s))
	}
	return err
}

// remove closes and removes a file that is no longer in any list.
func (l *Log) remove(s *slot) error {
	if err := errors.Join(s.Close(), l.dir.Remove(s.name)); err != nil {
		return fmt.Errorf("remove %s: %w", s.name, err)
	}
	return nil
}

// ReleaseBuffers frees the write buffers that are kept for reuse.
func (l *Log) ReleaseBuffers() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.spareBuffers = nil
}
