package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// Cut is a power failure, for simulated disks: it writes the records up to number keep, and half of the next one if torn
// is set, and closes the files. It panics if a later record than keep is written already.
func (l *Log) Cut(keep uint64, torn bool) error {
	if left := l.cutTail(keep, torn); len(left) > 0 {
		if err := l.write(left, keep); err != nil {
			return err
		}
	}
	return errors.Join(l.mark.file.Sync(), l.closeFiles())
}

// Keep makes the records up to a number durable and leaves the others in memory, for simulated disks, which write late.
func (l *Log) Keep(upTo uint64) error {
	tail, next := l.tail, l.next
	done := l.cutTail(max(upTo, l.synced), false)
	l.tail, l.next, l.synced = nil, next, max(upTo, l.synced)
	for i, c := range tail {
		if i < len(done) {
			n := len(done[i].data)
			c.off, c.data = c.off+int64(n), c.data[n:]
		}
		if len(c.data) > 0 {
			l.tail = append(l.tail, c)
		}
	}
	if len(done) == 0 {
		return nil
	}
	return l.write(done, l.synced)
}

// Fail is the end of a process whose disk can't sync the records up to number upTo, for simulated disks: they are
// written up to the first sync, which fails. It returns the last one that can be read.
func (l *Log) Fail(upTo uint64) (last uint64, err error) {
	left := l.cutTail(upTo, false)
	if len(left) > 1 {
		upTo = left[1].seg.first - 1
	}
	if len(left) > 0 && l.write(left[:1], upTo) == nil {
		panic(fmt.Sprintf("turnlog: records up to %d were synced, and should not have been", upTo))
	}
	return upTo, l.closeFiles()
}

// cutTail returns what is to be written of the records that are in memory only, if those up to number keep are, and half
// of the next one if torn is set.
func (l *Log) cutTail(keep uint64, torn bool) (left []chunk) {
	seq := l.synced
	if keep < seq || keep >= l.next {
		panic(fmt.Sprintf("turnlog: a crash can't keep %d records: %d are synced, and the next one is %d", keep, seq, l.next))
	}
	for _, c := range l.tail {
		begin := 0
		if c.off == 0 {
			begin = headerBytes
		}
		at := begin
		for ; at < len(c.data) && seq < keep; seq++ {
			at += recordBytes(c.data[at:])
		}
		whole := seq < keep || at == len(c.data)
		if !whole && torn {
			at += recordBytes(c.data[at:]) / 2
		}
		if at > begin {
			c.data = c.data[:at]
			left = append(left, c)
		}
		if !whole {
			break
		}
	}
	l.tail, l.next = nil, keep+1
	return left
}

// recordBytes is the length of the record at the beginning of b.
func recordBytes(b []byte) int { return recordHeader + int(binary.LittleEndian.Uint32(b[4:])) }
