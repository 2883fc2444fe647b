package wal

import (
	"fmt"
	"slices"
	"sync" //tidy:sync in the real world some goroutines append while others wait for the disk
)

// Options are sizes of a log.
type Options struct {
	// SegmentBytes is the size of a segment. One with a larger record is as large as that needs.
	SegmentBytes int
	// FillBytes is how much of a new file is written at a time, ahead of the records.
	FillBytes int
	// FreeMax is how many files are kept for later use.
	FreeMax int
}

// Place is where bytes of a record lie.
type Place struct {
	Segment, Offset uint32
}

// segment is a part of the log.
type segment struct {
	number, first uint64
	salt          uint32
	// end is where the next record goes, size where the last one must end.
	end, size int64
	// slot is nil until the first write.
	slot *slot
}

// chunk is a part of a segment that is not yet written.
type chunk struct {
	seg  *segment
	off  int64
	data []byte
}

// Log is an open log. All methods may be called at the same time, but for Close and Cut.
type Log struct {
	dir  Folder
	opts Options

	mu sync.Mutex
	// ended is told when a write has ended.
	ended sync.Cond
	// segs are those that are needed, the oldest first; appending goes to the last one unless roll is set.
	segs []*segment
	roll bool
	// releases have not taken effect yet. Each is of another segment.
	releases []release
	// newest is the highest number that a segment ever had.
	newest uint64
	// next is the number of the next record; those up to synced are durable.
	next, synced uint64
	// tail waits to be written, writing is being written now.
	tail, writing []chunk
	waiting       int
	busy          bool
	failed        error
	// spares are the memory of chunks that were written.
	spares [][]byte

	// The rest belongs to who writes.

	free []*slot
	// slots counts the names of files that were used.
	slots int
	// safe is the oldest segment that the newest header on the disk needs.
	safe uint64
	mark marker
}

// Next is the number that the next record will have.
func (l *Log) Next() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.next
}

// Append adds a record whose body is parts, one behind the other, and returns its number and where the body lies. It is
// durable after the next Sync.
func (l *Log) Append(parts ...[]byte) (seq uint64, body Place) {
	n := int64(recordHeader)
	for _, p := range parts {
		n += int64(len(p))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.roll || l.segs[len(l.segs)-1].end+n > l.segs[len(l.segs)-1].size {
		l.begin(n)
	}
	s := l.segs[len(l.segs)-1]
	if len(l.tail) == 0 || l.tail[len(l.tail)-1].seg != s {
		l.tail = append(l.tail, l.newChunk(s))
	}
	c := &l.tail[len(l.tail)-1]
	seq, body = l.next, Place{Segment: uint32(s.number), Offset: uint32(s.end + recordHeader)}
	if cap(c.data)-len(c.data) < int(n) {
		c.data = slices.Grow(c.data, len(c.data)+int(n)) // append grows large slices by a quarter only
	}
	c.data = appendRecord(c.data, s.salt, seq, l.synced, parts)
	s.end += n
	l.waiting += int(n)
	l.next++
	return seq, body
}

// begin begins a segment with room for n bytes.
func (l *Log) begin(n int64) {
	l.newest++
	l.roll = false
	l.segs = append(l.segs, &segment{
		number: l.newest, first: l.next, salt: saltOf(l.newest),
		end: headerBytes, size: max(int64(l.opts.SegmentBytes), headerBytes+n),
	})
}

// newChunk is an empty chunk at the end of a segment; one at the beginning has room for the header.
func (l *Log) newChunk(s *segment) chunk {
	c := chunk{seg: s, off: s.end}
	if n := len(l.spares); n > 0 {
		c.data, l.spares = l.spares[n-1][:0], l.spares[:n-1]
	}
	if s.end == headerBytes {
		c.off, c.data = 0, append(c.data, zeros[:headerBytes]...)
	}
	return c
}

// Waiting is how many bytes are not yet written.
func (l *Log) Waiting() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.waiting
}

// Read reads bytes of a record whose segment was not released.
func (l *Log) Read(at Place, b []byte) error {
	l.mu.Lock()
	s := l.segment(uint64(at.Segment))
	if s == nil {
		l.mu.Unlock()
		panic(fmt.Sprintf("turnlog: read of segment %d, which was released", at.Segment))
	}
	off := int64(at.Offset)
	for _, chunks := range [][]chunk{l.writing, l.tail} {
		for _, c := range chunks {
			if c.seg == s && c.off <= off && off+int64(len(b)) <= c.off+int64(len(c.data)) {
				copy(b, c.data[off-c.off:])
				l.mu.Unlock()
				return nil
			}
		}
	}
	f := s.slot
	l.mu.Unlock()
	if _, err := f.ReadAt(b, off); err != nil {
		return fmt.Errorf("turnlog: read %d bytes of %s at %d: %w", len(b), f.name, off, err)
	}
	return nil
}

// segment returns the segment with a number, nil if it was released.
func (l *Log) segment(number uint64) *segment {
	if len(l.segs) == 0 || number < l.segs[0].number || number > l.newest {
		return nil
	}
	return l.segs[number-l.segs[0].number]
}

// Segment describes a part of the log.
type Segment struct {
	Number uint32
	// Last is the number of its last record, Bytes its size.
	Last  uint64
	Bytes int64
}

// Segments lists those that were not released, the oldest first.
func (l *Log) Segments() []Segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make([]Segment, len(l.segs))
	for i, s := range l.segs {
		out[i] = Segment{Number: uint32(s.number), Last: l.next - 1, Bytes: s.end}
		if i+1 < len(l.segs) {
			out[i].Last = l.segs[i+1].first - 1
		}
	}
	return out
}

// Release says that no record before a segment is needed any more. All that makes them needless must have been appended
// before: the segments go when it is durable.
func (l *Log) Release(before uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.releases); n == 0 || l.releases[n-1].before < uint64(before) {
		l.releases = append(l.releases, release{before: uint64(before), after: l.next - 1})
		l.roll = l.roll || uint64(before) > l.newest
	}
	l.letGo()
}

// release lets the segments before one go when record number after is durable.
type release struct{ before, after uint64 }

// letGo makes the files of segments free whose time has come. The caller holds the lock.
func (l *Log) letGo() {
	for len(l.releases) > 0 && l.releases[0].after <= l.synced {
		for len(l.segs) > 0 && l.segs[0].number < l.releases[0].before {
			l.free = append(l.free, l.segs[0].slot)
			l.segs = l.segs[1:]
		}
		l.releases = l.releases[1:]
	}
}
