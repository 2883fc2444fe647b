package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// One in tornHeaderOdds torn writes is the first write of a segment.
const tornHeaderOdds = 3

// SimulateCrash simulates a power failure. It writes the records whose sequence numbers are at most
// keep, plus a part of the next record if torn is set, and closes the files. It panics if a later
// record has already been written.
//
// A torn header is rare by itself, because few records start a segment. Some torn writes therefore
// pretend that the record did not fit, and leave half of a new segment's header instead. The log
// has no random source, so keep also selects the kind of tear.
func (l *Log) SimulateCrash(keep uint64, torn bool) error {
	tornHeader := torn && len(l.free) > 0 && keep%tornHeaderOdds == 0
	if remaining := l.truncateTail(keep, torn && !tornHeader); len(remaining) > 0 {
		if err := l.write(remaining, keep); err != nil {
			return err
		}
	}
	if tornHeader {
		if err := l.tearHeader(keep + 1); err != nil {
			return err
		}
	}
	return errors.Join(l.mark.file.Sync(), l.closeFiles())
}

// tearHeader acquires the file for a segment that starts at the given record, and writes half of its
// header. A new file stays empty.
func (l *Log) tearHeader(first uint64) error {
	s, created, err := l.acquireSlot()
	if err != nil {
		return err
	}
	if created {
		return s.Close()
	}
	encoded := make([]byte, headerBytes)
	h := header{number: l.newest + 1, first: first, oldest: l.oldestNeeded}
	h.encode(encoded)
	_, err = s.WriteAt(encoded[:headerBytes/2], 0)
	return errors.Join(err, s.Sync(), s.Close())
}

// SyncUpTo makes the records with sequence numbers of at most upTo durable, and leaves the rest in
// memory. It is for simulated disks, which write lazily.
func (l *Log) SyncUpTo(upTo uint64) error {
	// truncateTail discards the later records, so restore them afterward.
	tail := l.tail
	next := l.next
	done := l.truncateTail(max(upTo, l.synced), false /* torn */)
	l.tail = nil
	l.bufferedBytes = 0
	l.next = next
	l.synced = max(upTo, l.synced)
	for i, c := range tail {
		if i < len(done) {
			n := len(done[i].data)
			c.off += int64(n)
			c.data = c.data[n:]
		}
		if len(c.data) > 0 {
			l.tail = append(l.tail, c)
			l.bufferedBytes += len(c.data) - c.recordsStart()
		}
	}
	if len(done) == 0 {
		return nil
	}
	return l.write(done, l.synced)
}

// SimulateFailedSync simulates a process that exits because syncing the records up to upTo failed.
// It writes records until the first fsync, which must fail, and closes the files. It returns the
// sequence number of the last readable record.
func (l *Log) SimulateFailedSync(upTo uint64) (last uint64, err error) {
	remaining := l.truncateTail(upTo, false /* torn */)
	if len(remaining) > 1 {
		// Each chunk is synced on its own, so the process exits before it writes the second.
		upTo = remaining[1].seg.first - 1
	}
	if len(remaining) > 0 {
		if err := l.write(remaining[:1], upTo); err == nil {
			panic(fmt.Sprintf("wal: sync of records up to %d unexpectedly succeeded", upTo))
		}
	}
	return upTo, l.closeFiles()
}

// truncateTail discards the buffered records after keep and returns the chunks that remain to be
// written, including a part of the next record if torn is set.
func (l *Log) truncateTail(keep uint64, torn bool) (remaining []chunk) {
	seq := l.synced
	if keep < seq || keep >= l.next {
		panic(fmt.Sprintf("wal: crash cannot keep %d records: %d are synced and the next is %d", keep, seq, l.next))
	}
	for _, c := range l.tail {
		begin := c.recordsStart()
		at := begin
		for ; at < len(c.data) && seq < keep; seq++ {
			at += recordBytes(c.data[at:])
		}
		whole := seq < keep || at == len(c.data)
		if !whole && torn {
			at += tear(c.data[at:], keep/tornHeaderOdds)
		}
		if at > begin {
			c.data = c.data[:at]
			remaining = append(remaining, c)
		}
		if !whole {
			break
		}
	}
	l.tail = nil
	l.next = keep + 1
	return remaining
}

// tear interrupts the write of the record at the start of b, and returns the number of bytes to
// write. The intact part is one byte, the header, half of the record, or all but its last byte, as
// choice selects.
func tear(b []byte, choice uint64) int {
	size := recordBytes(b)
	lengths := [...]int{1, min(recordHeader, size-1), size / 2, size - 1}
	written := lengths[choice%uint64(len(lengths))]
	// The old content of the file must not complete the record by chance.
	b[written] = ^b[written]
	return written + 1
}

// recordBytes returns the length of the record at the start of b.
func recordBytes(b []byte) int {
	return recordHeader + int(binary.LittleEndian.Uint32(b[lengthOffset:]))
}
