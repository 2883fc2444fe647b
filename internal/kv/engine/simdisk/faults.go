package simdisk

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/crashfs"
	"ordeal/internal/kv/engine/wal"
	"ordeal/world"
)

// InjectFault injects a lasting fault; see [crashfs.FS.InjectFault].
func (d *Disk) InjectFault(f world.DiskFault) { d.fs.InjectFault(f, d.Rand) }

// SetFreeBytes makes the disk report the given free space. Zero restores the default.
func (d *Disk) SetFreeBytes(n uint64) { d.fs.SetFreeBytes(n) }

// FailPermanently makes all reads and writes fail with EIO, until Wipe.
func (d *Disk) FailPermanently() { d.fs.FailPermanently() }

// HasFailingFault reports whether a fault of InjectFault or FailPermanently can make operations
// fail.
func (d *Disk) HasFailingFault() bool { return d.fs.HasFailingFault() }

// FailedOps returns the number of operations that have failed since the fault began.
func (d *Disk) FailedOps() uint64 { return d.fs.FailedOps() }

// ClearFaults clears the fault of InjectFault; see [crashfs.FS.ClearFaults].
func (d *Disk) ClearFaults() (failedOps uint64) { return d.fs.ClearFaults() }

// WithoutFaults calls f with all faults, crashes and errors suspended. It is intended for
// observers.
func (d *Disk) WithoutFaults(f func()) {
	defer d.fs.SuspendFaults()()
	crashes, errs := d.crashes, d.errors
	d.crashes, d.errors = nil, nil
	defer func() { d.crashes, d.errors = crashes, errs }()
	f()
}

// CorruptBlock simulates bit rot on a closed disk. It flips a bit in a block of user data that
// satisfies the predicate and contains at least one live key, so that a full scan detects the
// corruption. It chooses the nth candidate, modulo their number, and returns it, or nil if there is
// none. It first flushes the log to tables, and skips tables that were partly excised.
func (d *Disk) CorruptBlock(n uint64, match func(*engine.Block) bool) (*engine.Block, error) {
	found, err := d.findBlocks(func(e *engine.Engine, b *engine.Block) bool {
		return engine.IsDataKey(b.First) && match(b) && hasAny(e, b.Keys)
	})
	if err != nil || len(found) == 0 {
		return nil, err
	}
	b := found[world.Pick(n, len(found))]
	d.corrupted = true
	d.fs.FlipBit(b.Table, (b.From+b.To)/2, 0)
	return b, nil
}

// CorruptKey is like CorruptBlock, but corrupts every block that contains key, regardless of its
// other contents.
func (d *Disk) CorruptKey(key []byte) error {
	found, err := d.findBlocks(func(_ *engine.Engine, b *engine.Block) bool {
		return slices.ContainsFunc(b.Keys, func(k []byte) bool { return bytes.Equal(k, key) })
	})
	if err != nil {
		return err
	}
	if len(found) == 0 {
		return fmt.Errorf("corrupt disk: no table contains key %x", key)
	}
	d.corrupted = true
	for _, b := range found {
		d.fs.FlipBit(b.Table, (b.From+b.To)/2, 0)
	}
	return nil
}

// hasAny reports whether any of keys exists.
func hasAny(e *engine.Engine, keys [][]byte) bool {
	return slices.ContainsFunc(keys, func(key []byte) bool {
		_, ok, err := e.Read(key)
		return ok && err == nil
	})
}

// findBlocks returns the blocks that satisfy the predicate, ordered by level and key. The disk must
// be closed.
func (d *Disk) findBlocks(match func(*engine.Engine, *engine.Block) bool) (found []*engine.Block, err error) {
	if d.current != nil {
		return nil, errors.New("corrupt disk: simulated disk is open")
	}

	// Opening the disk flushes the log to tables.
	e, err := d.Open()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	return d.current.db.Blocks(func(b *engine.Block) bool { return match(e, b) })
}

// HasBlock reports whether a read may still encounter b. The disk must be open.
func (d *Disk) HasBlock(b *engine.Block) bool { return d.current.db.HasBlock(b) }

// CorruptLog flips a bit in a log record that has not been flushed to tables. The disk must be
// closed. n selects the record, modulo the number of candidates, and the bit. It returns a
// description of the corruption, or "" if there is no such record.
func (d *Disk) CorruptLog(n uint64) (desc string, err error) {
	if d.current != nil {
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
	d.WithoutFaults(func() { err = wal.Scan(engine.LogDir(d.fs, crashfs.Dir), collect) })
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
	d.fs.FlipBit(r.File, at, uint(quotient%8))
	return fmt.Sprintf("corrupted record %d of %d, in %s at offset %d", i+1, count, r.File, at), nil
}
