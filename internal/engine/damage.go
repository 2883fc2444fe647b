package engine

import (
	"bytes"
	"path/filepath"
	"slices"
	"sync" //tidy:sync Pebble reports compactions from its own goroutines

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Damage identifies a table with a corrupt block. The block's keys are unknown, but
// [Engine.Affects] reports whether it prevents reading a given range. A Damage may instead hold the
// keys of corrupt values in blob files.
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

// sameTable reports whether d and o refer to the same table.
func (d Damage) sameTable(o Damage) bool { return o.table == d.table && bytes.Equal(o.start, d.start) }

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
	known := slices.ContainsFunc(ds.queued, d.sameTable)
	if !known && len(ds.queued) < maxDamages {
		ds.queued = append(ds.queued, d)
	}
}

// addRecent makes d the latest report. It replaces an earlier report of the same table, and evicts
// the oldest one beyond maxDamages.
func (ds *damageTracker) addRecent(d Damage) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.recent = slices.DeleteFunc(ds.recent, d.sameTable)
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
// table's keys in that range. It returns false if the table no longer exists.
func (e *Engine) Affects(d Damage, start, end []byte) bool {
	if d.keys != nil {
		return e.hasCorruptValue(d.keys, start, end)
	}
	path := e.fs.PathJoin(e.dir, d.table)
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
