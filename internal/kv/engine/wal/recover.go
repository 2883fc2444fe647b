package wal

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// DamagedError reports that a log has lost or corrupted synced records.
type DamagedError struct {
	// File names the damaged file. It is empty if it is unknown which file held the missing
	// records.
	File string
	// At is the offset up to which File is readable.
	At int64
	// Reason is the evidence that more was synced.
	Reason string
	// MayLackFile is set if the loss of a whole file would explain the evidence.
	MayLackFile bool
	// Headerless lists the files without a valid header, one of which may hold the lost records.
	Headerless []string
}

// Error implements error.
func (e *DamagedError) Error() string {
	suspect := ""
	switch {
	case len(e.Headerless) > 0:
		suspect = " (no valid header in " + strings.Join(e.Headerless, ", ") + ")"
	case e.MayLackFile:
		suspect = " (a file " + SlotPrefix + "* may be missing)"
	}
	problem := e.Reason
	if e.File != "" {
		problem = fmt.Sprintf("%s is readable up to byte %d, but %s", e.File, e.At, e.Reason)
	}
	return "log is corrupt: " + problem + suspect + "; acknowledged writes were lost on this node"
}

// abandon closes the files of a log whose recovery has failed, and returns err. If err is a
// *DamagedError, it sets Headerless.
func (l *Log) abandon(err error) error {
	if damaged, ok := errors.AsType[*DamagedError](err); ok {
		for _, s := range l.free {
			if s.header.number == 0 {
				damaged.Headerless = append(damaged.Headerless, s.name)
			}
		}
		slices.Sort(damaged.Headerless)
	}
	return errors.Join(err, l.closeFiles())
}

// Record is a record found by recovery. Its Body is valid only during the callback.
type Record struct {
	Seq  uint64
	Body []byte
	// At is the address of Body.
	At Addr
	// File is the name of the file that holds the record.
	File string
	// From is the offset of the record's header in File.
	From int64
	// To is the offset of the record's end.
	To int64
}

// Open opens the log in dir and calls fn, in order, for each record that may still be needed. It
// returns a *DamagedError if synced records are missing, and discards unsynced data after the last
// complete record. An error from fn stops the recovery and is returned. fn may already have
// received records when Open fails.
func Open(dir Dir, opts Options, fn func(Record) error) (*Log, error) {
	mark, err := openMark(dir)
	if err != nil {
		return nil, err
	}
	l, err := openWith(dir, opts, mark, (*Log).rewrite, fn)
	if err != nil {
		return nil, err
	}
	// This check precedes removeUnusedFiles, because the missing records may be in a file with a
	// damaged header.
	if last := l.next - 1; last < opts.AppliedSeq {
		reason := fmt.Sprintf("last record is %d, but the tables contain record %d", last, opts.AppliedSeq)
		return nil, l.abandon(&DamagedError{Reason: reason, MayLackFile: true})
	}
	if err := l.removeUnusedFiles(); err != nil {
		return nil, errors.Join(fmt.Errorf("wal: %w", err), l.closeFiles())
	}
	return l, nil
}

// removeUnusedFiles removes the files in which recovery has found no live segment. They must not be
// recycled: if a power loss has torn the first write of a segment, one of them may hold records of
// that segment without its header. The next segment gets the same number, and thus the same salt, so
// that a later recovery could take those records for its own.
func (l *Log) removeUnusedFiles() (err error) {
	for _, s := range l.free {
		err = errors.Join(err, l.remove(s))
	}
	l.free = nil
	return err
}

// openWith is like Open, but uses persist to make the recovered records durable before passing them
// to fn. It takes ownership of mark, and closes it on failure.
func openWith(
	dir Dir, opts Options, mark markWriter, persist func(*Log, *slot) error, fn func(Record) error,
) (*Log, error) {
	l := &Log{dir: dir, opts: opts, roll: true, next: 1, mark: mark}
	l.writeDone.L = &l.mu
	if err := l.recover(persist, fn); err != nil {
		return nil, l.abandon(err)
	}
	return l, nil
}

// Scan calls fn for the records of a closed log, like Open, but does not modify the log.
func Scan(dir Dir, fn func(Record) error) error {
	_, err := scan(dir, fn)
	return err
}

// LastSeq returns the sequence number of the last record of a closed log, which it does not modify.
func LastSeq(dir Dir) (uint64, error) { return scan(dir, func(Record) error { return nil }) }

// scan implements Scan and LastSeq.
func scan(dir Dir, fn func(Record) error) (last uint64, err error) {
	mark, err := openExistingMark(dir)
	if err != nil {
		return 0, err
	}
	skipPersist := func(*Log, *slot) error { return nil }
	l, err := openWith(dir, Options{}, mark, skipPersist, fn)
	if err != nil {
		return 0, err
	}
	return l.next - 1, l.closeFiles()
}

// recover loads the segments that the newest header needs, and passes their records to fn. The log
// then continues in a new segment, so a torn tail is never appended to.
func (l *Log) recover(persist func(*Log, *slot) error, fn func(Record) error) error {
	if err := l.openSlots(); err != nil {
		return err
	}
	var newest *slot
	for _, s := range l.free {
		if newest == nil || s.header.number > newest.header.number {
			newest = s
		}
	}
	if newest == nil || newest.header.number == 0 {
		// No file has a valid header, so the log is new, unless the mark proves otherwise.
		if l.mark.last.synced > 0 {
			reason := fmt.Sprintf("it is empty, but %d records were synced", l.mark.last.synced)
			return &DamagedError{Reason: reason, MayLackFile: true}
		}
		return nil
	}

	l.newest = newest.header.number
	l.oldestNeeded = newest.header.oldest
	if err := l.loadSegments(); err != nil {
		return err
	}
	// Each segment is synced before the next one starts, so only the newest may not be durable.
	if err := persist(l, newest); err != nil {
		return fmt.Errorf("wal: rewrite %s: %w", newest.name, err)
	}

	var content []byte
	for i, s := range l.segs {
		content = slices.Grow(content[:0], int(s.slot.fileSize))[:s.slot.fileSize]
		if _, err := s.slot.ReadAt(content, 0); err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("wal: read %s: %w", s.slot.name, err)
		}
		until := uint64(0)
		if i+1 < len(l.segs) {
			until = l.segs[i+1].first
		}
		if err := l.readSegment(s, content, until, fn); err != nil {
			return err
		}
	}
	l.synced = l.next - 1
	return nil
}

// rewrite makes a file's readable content durable. After a process crash, the content may exist
// only in the page cache. An fsync is not enough, because after a failed fsync Linux marks the
// unwritten pages as clean.
func (l *Log) rewrite(s *slot) error {
	content := make([]byte, s.fileSize)
	if _, err := s.ReadAt(content, 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if _, err := s.WriteAt(content, 0); err != nil {
		return err
	}
	return errors.Join(s.Sync(), l.dir.Sync())
}

// loadSegments loads the segments that the newest header refers to. It returns a *DamagedError if
// one is missing. It moves their files from l.free to l.segs, and sets l.next to the first record
// of the oldest segment.
func (l *Log) loadSegments() error {
	byNumber := map[uint64]*slot{}
	for _, s := range l.free {
		byNumber[s.header.number] = s
	}
	for number := l.oldestNeeded; number <= l.newest; number++ {
		s := byNumber[number]
		if s == nil {
			return &DamagedError{
				Reason:      fmt.Sprintf("no file holds its segment %d", number),
				MayLackFile: true,
			}
		}
		l.segs = append(l.segs, &segment{
			number:    number,
			first:     s.header.first,
			salt:      segmentSalt(number),
			end:       headerBytes,
			slot:      s,
			fileBytes: s.fileSize,
		})
		l.free = slices.DeleteFunc(l.free, func(o *slot) bool { return o == s })
	}
	l.next = l.segs[0].first
	return nil
}

// readSegment reads the records of a segment. until is the first sequence number of the next
// segment, or 0 for the last segment. It advances l.next and s.end past each record, and returns a
// *DamagedError if the records end before one that is known to have been synced.
func (l *Log) readSegment(s *segment, content []byte, until uint64, fn func(Record) error) error {
	damaged := func(format string, args ...any) error {
		// The last segment that was found need not be the last one that was written.
		return &DamagedError{File: s.slot.name, At: s.end, Reason: fmt.Sprintf(format, args...), MayLackFile: until == 0}
	}
	if s.first != l.next {
		return damaged("it starts with record %d instead of %d", s.first, l.next)
	}
	for until == 0 || l.next < until {
		body, _, ok := decodeRecord(content[s.end:], s.salt, l.next)
		if !ok {
			break
		}
		from := s.end
		s.end += recordHeader + int64(len(body))
		err := fn(Record{
			Seq:  l.next,
			Body: body,
			At:   Addr{Segment: uint32(s.number), Offset: uint32(from + recordHeader)},
			File: s.slot.name,
			From: from,
			To:   s.end,
		})
		if err != nil {
			return err
		}
		l.next++
	}
	// The records end here. That is a torn write, unless something proves that more were synced.
	switch synced := l.mark.last.synced; {
	case l.next < until:
		return damaged("records up to %d were synced before the next segment", until-1)
	case until > 0:
		// The segment is complete, and the next one continues the log.
	case l.next <= synced:
		return damaged("records up to %d were synced", synced)
	case provesSynced(content[s.end:], s.salt, l.next):
		return damaged("a later record shows that record %d was synced", l.next)
	}
	return nil
}

// SlotPrefix begins the name of every segment file. The number that follows identifies the file,
// not the segment, because files are reused.
const SlotPrefix = "turns-"

func slotName(n int) string { return fmt.Sprintf(SlotPrefix+"%04d", n) }

// openSlots opens all segment files and initially treats them as free. A file without a valid
// header keeps segment number 0. Files with other names are ignored.
func (l *Log) openSlots() error {
	names, err := l.dir.List()
	if err != nil {
		return fmt.Errorf("wal: list files: %w", err)
	}
	for _, name := range names {
		var n int
		if _, err := fmt.Sscanf(name, SlotPrefix+"%d", &n); err != nil || slotName(n) != name {
			continue
		}
		l.lastSlotNumber = max(l.lastSlotNumber, n)
		f, err := l.dir.Open(name)
		if err != nil {
			return fmt.Errorf("wal: open %s: %w", name, err)
		}
		s := &slot{File: f, name: name}
		l.free = append(l.free, s)
		s.fileSize, err = f.Size()
		if err != nil {
			return fmt.Errorf("wal: stat %s: %w", name, err)
		}
		b := make([]byte, headerBytes)
		size, err := f.ReadAt(b, 0)
		if err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("wal: read %s: %w", name, err)
		}
		if h, ok := decodeHeader(b[:size]); ok {
			s.header = h
		}
	}
	return nil
}
