package wal

import (
	"fmt"
	"slices"
	"sync" //tidy:sync on a real disk, some goroutines append while others sync
)

// Options configures a log.
type Options struct {
	// SegmentBytes is the size of a segment. A larger record gets a segment of its own size.
	SegmentBytes int
	// PreallocBytes is the increment by which a new file is preallocated ahead of the records. Zero
	// disables preallocation.
	PreallocBytes int
	// FreeMax is the maximum number of files kept for recycling.
	FreeMax int
	// AppliedSeq is the last record whose effect the caller has stored elsewhere, or 0. Open refuses a log
	// that ends before it.
	AppliedSeq uint64
}

// Addr is the address of a byte in the log.
type Addr struct {
	// Segment is the segment number.
	Segment uint32
	// Offset is the offset in the segment's file.
	Offset uint32
}

// segment is a contiguous run of records in one file.
type segment struct {
	// number is the segment number, counting from 1.
	number uint64
	// first is the sequence number of the segment's first record.
	first uint64
	// salt is the initial value of the records' checksums; see segmentSalt.
	salt uint32
	// end is the offset of the next record.
	end int64
	// size is the segment's capacity. It is 0 for a recovered segment, which is never appended to.
	size int64
	// slot is nil until the first write.
	slot *slot
	// fileBytes is the size of the slot's file after the last write.
	fileBytes int64
}

// chunk is a buffered part of a segment that has not been written yet.
type chunk struct {
	seg *segment
	// off is the offset of data in the segment.
	off int64
	// data starts with space for the segment's header if off is 0.
	data []byte
}

// recordsStart returns the offset of the first record in c.data.
func (c chunk) recordsStart() int {
	if c.off == 0 {
		return headerBytes
	}
	return 0
}

// contains reports whether c holds the n bytes at offset off of its segment.
func (c chunk) contains(off int64, n int) bool {
	return c.off <= off && off+int64(n) <= c.off+int64(len(c.data))
}

// Log is an open write-ahead log. Its methods are safe for concurrent use, except for Close and
// SimulateCrash.
type Log struct {
	dir  Dir
	opts Options

	mu sync.Mutex
	// writeDone is signaled when a write finishes.
	writeDone sync.Cond
	// segs holds the live segments, oldest first. Records are appended to the last one.
	segs []*segment
	// roll is set if the next record must start a new segment instead.
	roll bool
	// releases holds the pending releases, each for a different segment.
	releases []release
	// newest is the highest segment number used so far.
	newest uint64
	// next is the sequence number of the next record.
	next uint64
	// synced is the sequence number of the last durable record.
	synced uint64
	// tail holds the chunks waiting to be written.
	tail []chunk
	// writing holds the chunks that are being written. Read still finds their records there.
	writing []chunk
	// bufferedBytes is the size of the records in tail.
	bufferedBytes int
	// writeInProgress is set while a goroutine writes without holding mu.
	writeInProgress bool
	// err is the first write error. It is permanent, since the state of the files is then unknown.
	err error
	// spareBuffers holds the buffers of written chunks for reuse.
	spareBuffers [][]byte
	// free holds the files without a live segment.
	free []*slot
	// oldestNeeded is the oldest segment that the newest header on disk needs.
	oldestNeeded uint64

	// The remaining fields are owned by the goroutine that is writing.

	// lastSlotNumber is the highest file number used so far.
	lastSlotNumber int
	mark           markWriter
}

// Next returns the sequence number of the next record.
func (l *Log) Next() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.next
}

// Append adds a record whose body is the concatenation of parts. It returns the record's sequence
// number and the address of its body. The record is durable after the next Sync.
func (l *Log) Append(parts ...[]byte) (seq uint64, body Addr) {
	n := int64(recordHeader)
	for _, p := range parts {
		n += int64(len(p))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.fits(n) {
		l.startSegment(n)
	}
	s := l.segs[len(l.segs)-1]
	if len(l.tail) == 0 || l.tail[len(l.tail)-1].seg != s {
		l.tail = append(l.tail, l.newChunk(s))
	}
	c := &l.tail[len(l.tail)-1]

	seq = l.next
	body = Addr{Segment: uint32(s.number), Offset: uint32(s.end + recordHeader)}
	if cap(c.data)-len(c.data) < int(n) {
		c.data = slices.Grow(c.data, len(c.data)+int(n)) // append grows large slices by only 25%
	}
	c.data = appendRecord(c.data, s.salt, seq, l.synced, parts)
	s.end += n
	l.bufferedBytes += int(n)
	l.next++
	return seq, body
}

// fits reports whether a record of n bytes can be appended to the last segment. The caller must
// hold the lock.
func (l *Log) fits(n int64) bool {
	if l.roll {
		return false
	}
	last := l.segs[len(l.segs)-1]
	return last.end+n <= last.size
}

// startSegment starts a new segment with space for at least n bytes.
func (l *Log) startSegment(n int64) {
	l.newest++
	l.roll = false
	l.segs = append(l.segs, &segment{
		number: l.newest,
		first:  l.next,
		salt:   segmentSalt(l.newest),
		end:    headerBytes,
		size:   max(int64(l.opts.SegmentBytes), headerBytes+n),
	})
}

// newChunk returns an empty chunk at the end of s. A segment's first chunk reserves space for the
// header.
func (l *Log) newChunk(s *segment) chunk {
	c := chunk{seg: s, off: s.end}
	if n := len(l.spareBuffers); n > 0 {
		c.data = l.spareBuffers[n-1][:0]
		l.spareBuffers = l.spareBuffers[:n-1]
	}
	if s.end == headerBytes {
		c.off = 0
		c.data = append(c.data, zeros[:headerBytes]...)
	}
	return c
}

// BufferedBytes returns the number of buffered bytes that have not been written.
func (l *Log) BufferedBytes() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bufferedBytes
}

// Read reads len(b) bytes of a record at the given address. It panics if the segment was released.
func (l *Log) Read(at Addr, b []byte) error {
	l.mu.Lock()
	s := l.segment(uint64(at.Segment))
	if s == nil {
		l.mu.Unlock()
		panic(fmt.Sprintf("wal: read from released segment %d", at.Segment))
	}
	off := int64(at.Offset)
	// The record may not have reached its file yet.
	for _, chunks := range [][]chunk{l.writing, l.tail} {
		for _, c := range chunks {
			if c.seg == s && c.contains(off, len(b)) {
				copy(b, c.data[off-c.off:])
				l.mu.Unlock()
				return nil
			}
		}
	}
	f := s.slot
	l.mu.Unlock()
	if _, err := f.ReadAt(b, off); err != nil {
		return fmt.Errorf("wal: read %d bytes of %s at %d: %w", len(b), f.name, off, err)
	}
	return nil
}

// FileName returns the name of a segment's file, or "" if the segment has none or was released.
func (l *Log) FileName(number uint32) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.segment(uint64(number)); s != nil && s.slot != nil {
		return s.slot.name
	}
	return ""
}

// segment returns the segment with the given number, or nil if it was released.
func (l *Log) segment(number uint64) *segment {
	if len(l.segs) == 0 || number < l.segs[0].number || number > l.newest {
		return nil
	}
	return l.segs[number-l.segs[0].number]
}

// Segment describes a segment of the log.
type Segment struct {
	Number uint32
	// Last is the sequence number of the segment's last record.
	Last uint64
	// Bytes is the used size of the segment, including its header.
	Bytes int64
	// FileBytes is the size of the segment's file, which may have been preallocated or recycled.
	FileBytes int64
}

// Segments returns the segments that have not been released, oldest first.
func (l *Log) Segments() []Segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make([]Segment, len(l.segs))
	for i, s := range l.segs {
		out[i] = Segment{Number: uint32(s.number), Last: l.next - 1, Bytes: s.end, FileBytes: s.fileBytes}
		if i+1 < len(l.segs) {
			out[i].Last = l.segs[i+1].first - 1
		}
	}
	return out
}

// Release marks all segments before the given one as obsolete. The records that supersede them must
// already have been appended; the segments are freed once those records are durable.
func (l *Log) Release(before uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.releases); n == 0 || l.releases[n-1].before < uint64(before) {
		l.releases = append(l.releases, release{before: uint64(before), after: l.next - 1})
		if uint64(before) > l.newest {
			l.roll = true // the last segment is released too
		}
	}
	l.freeReleased()
}

// release is a pending request to free segments.
type release struct {
	// before is the number of the oldest segment to keep.
	before uint64
	// after is the sequence number of the record that must be durable first.
	after uint64
}

// freeReleased frees the files of released segments whose superseding records are durable. The
// caller must hold the lock.
func (l *Log) freeReleased() {
	for len(l.releases) > 0 && l.releases[0].after <= l.synced {
		for len(l.segs) > 0 && l.segs[0].number < l.releases[0].before {
			l.free = append(l.free, l.segs[0].slot)
			l.segs = l.segs[1:]
		}
		l.releases = l.releases[1:]
	}
}
