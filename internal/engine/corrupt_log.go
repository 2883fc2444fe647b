package engine

import (
	"errors"
	"fmt"

	"ordeal/internal/engine/wal"
	"ordeal/world"
)

// CorruptLog flips a bit in a log record that has not been flushed to tables. The disk must be
// closed. n selects the record, modulo the number of candidates, and the bit. It returns a
// description of the corruption, or "" if there is no such record.
func (d *SimDisk) CorruptLog(n uint64) (desc string, err error) {
	if d.db != nil {
		return "", errors.New("corrupt disk: simulated disk is open")
	}
	var records []wal.Record
	collect := func(r wal.Record) error {
		r.Body = nil // valid only during the call
		if r.Seq >= d.firstUnflushed {
			records = append(records, r)
		}
		return nil
	}
	d.WithoutFaults(func() { err = wal.Scan(logDir{fs: d.fs, path: simDir}, collect) })
	if len(records) == 0 || err != nil {
		return "", err
	}

	// n modulo the count selects the record, and the quotient selects the byte and the bit.
	count := uint64(len(records))
	i := world.Pick(n, len(records))
	r := records[i]
	quotient := n / count
	at := int(r.From) + int(quotient%uint64(r.To-r.From))
	d.lastSeq = 0 // the log itself must notice the loss
	d.fs.flipBit(r.File, at, uint(quotient%8))
	return fmt.Sprintf("corrupted record %d of %d, in %s at offset %d", i+1, count, r.File, at), nil
}
