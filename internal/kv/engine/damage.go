package engine

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync" //tidy:sync Pebble reports compactions from its own goroutines

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Damage identifies a table with a corrupt block. The block's keys are unknown, but
// [Engine.Affects] reports whether the block prevents reading a given range. A Damage may instead
// hold the keys of corrupt values in blob files.
type Damage struct {
	// table is the table's file name, or "" if it is unknown.
	table string
	// start is the inclusive lower bound of the table's keys.
	start []byte
	// last is the inclusive upper bound of the table's keys.
	last []byte
	// keys holds the keys of corrupt values in ascending order, or nil for a table. If it is set,
	// table is blobSuffix.
	keys [][]byte
}

// Known reports whether the table was identified. Not every corruption error names a table.
func (d Damage) Known() bool { return d.table != "" }

// SameTable reports whether d and o refer to the same table.
func (d Damage) SameTable(o Damage) bool { return o.table == d.table && bytes.Equal(o.start, d.start) }

// Range returns the bounds of the table's keys as [start, end).
func (d Damage) Range() (start, end []byte) { return d.start, append(slices.Clone(d.last), 0) }

// maxDamages bounds the number of reports queued for TakeDamages. A dropped report is rediscovered
// by the next read or compaction.
const maxDamages = 64

// damageTracker tracks the corrupt tables found by compactions or reported by reads.
type damageTracker struct {
	// mu guards the lists, because compactions report from Pebble's goroutines.
	mu sync.Mutex
	// queued holds the reports that TakeDamages has yet to return, at most one per table.
	queued []Damage
	// recent holds the latest maxDamages reports, whether or not they were taken.
	recent []Damage
}

// onCompactionEnd records the corrupt table, if any, that made a compaction fail.
func (ds *damageTracker) onCompactionEnd(err error) {
	if d := damageFromError(err); d.Known() {
		ds.enqueue(d)
	}
}

// damageFromError returns the corrupt table named by a Pebble error, or the zero Damage.
func damageFromError(err error) Damage {
	at := pebble.ExtractDataCorruptionInfo(err)
	if at == nil {
		return Damage{}
	}
	return Damage{
		table: filepath.Base(at.Path),
		start: slices.Clone(at.Bounds.Start),
		last:  slices.Clone(at.Bounds.End.Key),
	}
}

// enqueue queues d for TakeDamages.
func (ds *damageTracker) enqueue(d Damage) {
	ds.addRecent(d)
	ds.mu.Lock()
	defer ds.mu.Unlock()
	known := slices.ContainsFunc(ds.queued, d.SameTable)
	if !known && len(ds.queued) < maxDamages {
		ds.queued = append(ds.queued, d)
	}
}

// addRecent makes d the latest report. It replaces an earlier report of the same table, and evicts
// the oldest one beyond maxDamages.
func (ds *damageTracker) addRecent(d Damage) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.recent = slices.DeleteFunc(ds.recent, d.SameTable)
	evicted := max(0, len(ds.recent)+1-maxDamages)
	ds.recent = append(ds.recent[evicted:], d)
}

// clearRecent clears the known corruptions after an excision, because the remaining parts of a
// table still refer to the corrupt file. Any corruption that remains is rediscovered.
func (ds *damageTracker) clearRecent() {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.recent = nil
}

// RecordDamage records corruption that a read found, so that CheckDamage considers it. It does not
// queue the corruption for TakeDamages.
func (e *Engine) RecordDamage(d Damage) { e.damages.addRecent(d) }

// CheckDamage reports whether a corrupt block found since the last excision prevents reading
// [start, end). It queues such a block for TakeDamages again, so that it is eventually excised.
func (e *Engine) CheckDamage(start, end []byte) bool {
	e.damages.mu.Lock()
	known := slices.Clone(e.damages.recent)
	e.damages.mu.Unlock()
	i := slices.IndexFunc(known, func(d Damage) bool { return e.Affects(d, start, end) })
	if i >= 0 {
		e.damages.enqueue(known[i])
	}
	return i >= 0
}

// HasDamage reports whether TakeDamages would return anything.
func (e *Engine) HasDamage() bool {
	e.damages.mu.Lock()
	defer e.damages.mu.Unlock()
	return len(e.damages.queued) > 0
}

// ReportDamage queues corruption found by a read for TakeDamages.
func (e *Engine) ReportDamage(d Damage) { e.damages.enqueue(d) }

// TakeDamages returns up to maxDamages corrupt tables that compactions found or callers reported
// since the last call. The caller must excise the corrupt blocks; until then, compactions of these
// tables fail.
func (e *Engine) TakeDamages() []Damage {
	e.damages.mu.Lock()
	defer e.damages.mu.Unlock()
	found := e.damages.queued
	e.damages.queued = nil
	return found
}

// Affects reports whether a corrupt block of d prevents reading [start, end). It reads all of the
// table's keys in that range. It returns false if the table no longer exists, or if reading it
// fails for another reason, which the next ordinary read reports.
func (e *Engine) Affects(d Damage, start, end []byte) bool {
	if d.keys != nil {
		return e.hasCorruptValue(d.keys, start, end)
	}
	path := e.path(d.table)
	if _, err := e.fs.Stat(path); err != nil {
		return false
	}

	// Clamp the range to the table's bounds.
	from, to := d.Range()
	if len(end) == 0 || bytes.Compare(to, end) < 0 {
		end = to
	}
	if bytes.Compare(from, start) > 0 {
		start = from
	}
	if bytes.Compare(start, end) >= 0 {
		return false
	}
	err := readTable(e.fs, path, start, end)
	return pebble.IsCorruptionError(err)
}

// hasCorruptValue reports whether one of the sorted keys is in [start, end) and is still
// unreadable. An empty end means no upper bound.
func (e *Engine) hasCorruptValue(keys [][]byte, start, end []byte) bool {
	first, _ := slices.BinarySearchFunc(keys, start, bytes.Compare)
	for _, key := range keys[first:] {
		if len(end) > 0 && bytes.Compare(key, end) >= 0 {
			break
		}
		if _, _, err := get(e.db, key); err != nil {
			return true
		}
	}
	return false
}

// readTable reads the keys of a table in [start, end), bypassing Pebble's cache.
func readTable(fs vfs.FS, path string, start, end []byte) error {
	bounds := sstable.IterOptions{Lower: start, Upper: end}
	return withTable(fs, path, bounds, func(_ *sstable.Reader, it sstable.Iterator) error {
		// Only the iterator's error matters, which withTable returns.
		for kv := it.First(); kv != nil; kv = it.Next() {
		}
		return nil
	})
}

// Excise removes all keys in [start, end) directly from the tables, without reading them. It
// therefore also removes corrupt blocks, and the keys disappear from open views. If start or end
// falls inside a corrupt block, it returns a *CorruptError and removes nothing. The excision and
// all earlier commits are durable when it returns nil.
func (e *Engine) Excise(start, end []byte) error {
	// The first check spares an excision that must fail its flush, which cannot remove a corrupt block.
	// The flush may change the tables, so only the second check permits the excision.
	if err := e.findCorruptBound(start, end); err != nil {
		return err
	}
	PanicIfFailed(e.backend.MakeDurable(ExcisionActivity), "excise [%x, %x): flush", start, end)
	if err := e.findCorruptBound(start, end); err != nil {
		return err
	}

	e.views.excise(start, end)
	defer e.cache.clear()
	e.damages.clearRecent()
	e.exciseTables(start, end)
	PanicIfFailed(e.backend.Settle(ExcisionActivity, 0), "excise [%x, %x): flush", start, end)
	return nil
}

// findCorruptBound returns a *CorruptError if a bound of an excision falls inside a corrupt block.
func (e *Engine) findCorruptBound(start, end []byte) error {
	damage, err := e.checkExciseBounds(start, end)
	missing := ""
	for errors.Is(err, os.ErrNotExist) && damage.table != missing {
		// On a real disk, a compaction may have removed the table since it was listed. If the same
		// table is listed again, its file is really missing.
		missing = damage.table
		damage, err = e.checkExciseBounds(start, end)
	}
	if err == nil {
		return nil
	}
	bad := corruptionOrPanic(err, "excise [%x, %x)", start, end)
	bad.Damage = damage
	return bad
}

// exciseTables passes an excision to Pebble. A read that fails in that call stops the node, because
// Pebble would mistake it for the end of the table; see fail_stop.go.
func (e *Engine) exciseTables(start, end []byte) {
	defer e.backend.Begin(ExcisionActivity)()
	err := e.db.(*pebble.DB).Excise(context.Background(), pebble.KeyRange{Start: start, End: end})
	PanicIfFailed(err, "excise [%x, %x)", start, end)
}

// checkExciseBounds reads the keys that Pebble needs to split tables at the bounds: the last key
// before start and the first key at or after end. Pebble would mistake a corrupt block for the end
// of the table and drop everything after it.
func (e *Engine) checkExciseBounds(start, end []byte) (Damage, error) {
	levels, err := e.db.(*pebble.DB).SSTables()
	if err != nil {
		return Damage{}, err
	}
	cutAt := func(t pebble.SSTableInfo, key []byte) bool {
		return bytes.Compare(t.Smallest.UserKey, key) < 0 && tableReaches(t, key)
	}
	for _, t := range slices.Concat(levels...) {
		d := Damage{table: tableName(t), start: t.Smallest.UserKey, last: t.Largest.UserKey}
		if cutAt(t, start) {
			err := checkSeek(e, t, func(it sstable.Iterator) { it.SeekLT(start, 0) })
			// A previously excised table still shares the whole backing file, so the last key
			// before start may be in a corrupt block that was already excised. In that case the
			// table has no keys before start, and reading that range succeeds.
			if err != nil && readTable(e.fs, e.path(d.table), d.start, start) != nil {
				return d, err
			}
		}
		// A table that ends before end is not split there, so its last block may be corrupt.
		if cutAt(t, end) {
			if err := checkSeek(e, t, func(it sstable.Iterator) { it.SeekGE(end, 0) }); err != nil {
				return d, err
			}
		}
	}
	return Damage{}, nil
}

// tableReaches reports whether key is within the upper bound of a table. If the table ends with a
// range tombstone, its largest key is the tombstone's exclusive end.
func tableReaches(t pebble.SSTableInfo, key []byte) bool {
	order := bytes.Compare(key, t.Largest.UserKey)
	return order < 0 || (order == 0 && !t.Largest.IsExclusiveSentinel())
}

// tableName returns the name of a table's backing file.
func tableName(t pebble.SSTableInfo) string { return t.BackingSSTNum.String() + tableSuffix }

// checkSeek runs seek on a table and returns the iterator's error.
func checkSeek(e *Engine, t pebble.SSTableInfo, seek func(sstable.Iterator)) error {
	path := e.path(tableName(t))
	return withTable(e.fs, path, sstable.IterOptions{}, func(_ *sstable.Reader, it sstable.Iterator) error {
		seek(it)
		return nil
	})
}

// tableReaderOptions returns the options for reading a table without Pebble's cache.
func tableReaderOptions() sstable.ReaderOptions {
	opts := &pebble.Options{}
	setCommonOptions(opts, &damageTracker{})
	opts.EnsureDefaults()
	return opts.MakeReaderOptions()
}

// withTable opens a table, bypassing Pebble's cache, and calls read with an iterator over it. It
// returns the error of read, or else that of the iterator.
func withTable(
	fs vfs.FS, path string, bounds sstable.IterOptions, read func(*sstable.Reader, sstable.Iterator) error,
) error {
	f, err := fs.Open(path)
	if err != nil {
		return err
	}
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		_ = f.Close() // it was only read
		return err
	}
	r, err := sstable.NewReader(context.Background(), readable, tableReaderOptions())
	if err != nil {
		_ = readable.Close() // Pebble leaves that to the caller
		return err
	}
	defer r.Close()
	bounds.BlobContext = sstable.DebugHandlesBlobContext // yields the addresses of values in blob files
	it, err := r.NewPointIter(context.Background(), bounds)
	if err != nil {
		return err
	}
	defer it.Close()

	if err := read(r, it); err != nil {
		return err
	}
	return it.Error()
}
