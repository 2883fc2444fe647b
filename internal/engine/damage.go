package engine

import (
	"bytes"
	"context"
	"path/filepath"
	"slices"
	"sync" //tidy:sync Pebble tells of its compactions from goroutines of its own

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Damage is a table with a corrupt block. Which keys the block has is not known, but Harms tells whether it prevents
// reading a given range.
type Damage struct {
	// table is the name of the file. Its keys are those of [start, last].
	table       string
	start, last []byte
}

// Known says whether the table is known: an error may not name it.
func (d Damage) Known() bool { return d.table != "" }

// same says whether both are of one table.
func (d Damage) same(o Damage) bool { return o.table == d.table && bytes.Equal(o.start, d.start) }

// Range returns the keys that the table may have: [start, end).
func (d Damage) Range() (start, end []byte) { return d.start, append(slices.Clone(d.last), 0) }

// maxDamages bounds the damages that wait for TakeDamages. One that is dropped is found again by the next read or
// compaction.
const maxDamages = 64

// damages are the corrupt tables that compactions have found, and those that reads have reported.
type damages struct {
	mu    sync.Mutex
	found []Damage
	// known are the latest maxDamages of all that were met, taken or not.
	known []Damage
}

// compacted records the corrupt table that a compaction has failed on, if there is one.
func (ds *damages) compacted(info pebble.CompactionInfo) {
	if d := damageOf(info.Err); d.Known() {
		ds.add(d)
	}
}

// damageOf returns the corrupt table that an error of Pebble names, if there is one.
func damageOf(err error) Damage {
	at := pebble.ExtractDataCorruptionInfo(err)
	if at == nil {
		return Damage{}
	}
	return Damage{table: filepath.Base(at.Path), start: slices.Clone(at.Bounds.Start), last: slices.Clone(at.Bounds.End.Key)}
}

// add keeps a damage until it is taken.
func (ds *damages) add(d Damage) {
	ds.remember(d)
	ds.mu.Lock()
	defer ds.mu.Unlock()
	known := slices.ContainsFunc(ds.found, d.same)
	if !known && len(ds.found) < maxDamages {
		ds.found = append(ds.found, d)
	}
}

func (ds *damages) remember(d Damage) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.known = slices.DeleteFunc(ds.known, d.same)
	ds.known = append(ds.known[max(0, len(ds.known)+1-maxDamages):], d)
}

// forget is for an excision, which leaves the damaged file to the parts of its table that stay. What is left of a damage is
// met again.
func (ds *damages) forget() {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.known = nil
}

// RememberDamage keeps the damage that a read has found for DamageIn only.
func (e *Engine) RememberDamage(d Damage) { e.damages.remember(d) }

// DamageIn says whether a damaged block that was met since the last excision prevents reading [start, end). It reports such a
// block again, so that it is cut out in the end.
func (e *Engine) DamageIn(start, end []byte) bool {
	e.damages.mu.Lock()
	known := slices.Clone(e.damages.known)
	e.damages.mu.Unlock()
	i := slices.IndexFunc(known, func(d Damage) bool { return e.Affects(d, start, end) })
	if i >= 0 {
		e.damages.add(known[i])
	}
	return i >= 0
}

// Damaged says whether TakeDamages has anything to return.
func (e *Engine) Damaged() bool {
	e.damages.mu.Lock()
	defer e.damages.mu.Unlock()
	return len(e.damages.found) > 0
}

// ReportDamage adds the damage that a read has found to those of compactions, for TakeDamages.
func (e *Engine) ReportDamage(d Damage) { e.damages.add(d) }

// TakeDamages returns the corrupt tables that compactions have failed on since the last call, and those that were
// reported, at most maxDamages. The caller must excise the damaged blocks: compactions of such a table fail until then.
func (e *Engine) TakeDamages() []Damage {
	e.damages.mu.Lock()
	defer e.damages.mu.Unlock()
	found := e.damages.found
	e.damages.found = nil
	return found
}

// Affects says whether a damaged block of d prevents reading [start, end). It reads all keys of the table in that range.
// A table that is gone does no harm.
func (e *Engine) Affects(d Damage, start, end []byte) bool {
	path := e.fs.PathJoin(e.folder, d.table)
	if _, err := e.fs.Stat(path); err != nil {
		return false
	}
	from, to := d.Range()
	if len(end) == 0 || bytes.Compare(to, end) < 0 {
		end = to
	}
	if bytes.Compare(from, start) > 0 {
		start = from
	}
	return bytes.Compare(start, end) < 0 && pebble.IsCorruptionError(readTable(e.fs, path, start, end))
}

// readTable reads the keys of a table in [start, end), bypassing Pebble's cache.
func readTable(fs vfs.FS, path string, start, end []byte) error {
	r, err := openTable(fs, path)
	if err != nil {
		return err
	}
	defer r.Close()
	it, err := r.NewPointIter(context.Background(), sstable.IterOptions{Lower: start, Upper: end})
	if err != nil {
		return err
	}
	defer it.Close()
	for kv := it.First(); kv != nil; kv = it.Next() {
	}
	return it.Error()
}
