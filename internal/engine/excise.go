package engine

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Excise removes all keys in [start, end) directly from the tables, without reading them. It
// therefore also removes corrupt blocks, and the keys disappear from open views. If start or end
// falls inside a corrupt block, it returns a *CorruptError and removes nothing. The excision and
// all earlier commits are durable when it returns.
func (e *Engine) Excise(start, end []byte) error {
	if e.flusher != nil {
		e.flusher.flushOrCrash()
	} else {
		err := e.db.Flush()
		panicIfFailed(err, "excise [%x, %x): flush", start, end)
	}

	damage, err := e.checkExciseBounds(start, end)
	missing := ""
	for errors.Is(err, os.ErrNotExist) && damage.table != missing {
		// On a real disk, a compaction may have removed the table since it was listed. If the same
		// table is listed again, its file is really missing.
		missing = damage.table
		damage, err = e.checkExciseBounds(start, end)
	}
	if err != nil {
		bad := corruptionOrPanic(err, "excise [%x, %x)", start, end)
		bad.Damage = damage
		return bad
	}

	e.views.excise(start, end)
	defer e.cache.clear()
	e.damages.clearRecent()
	e.exciseTables(start, end)
	if e.flusher != nil {
		e.flusher.waitAndReleaseLog()
	} else {
		// Concurrent commits may have made Pebble queue the excision in memory, and Pebble's WAL is
		// disabled.
		err := e.db.Flush()
		panicIfFailed(err, "excise [%x, %x): flush", start, end)
	}
	return nil
}

// exciseTables passes an excision to Pebble. A read that fails in that call stops the node, because
// Pebble would mistake it for the end of the table; see fail_stop.go.
func (e *Engine) exciseTables(start, end []byte) {
	defer e.sim.beginActivity(excisionActivity)()
	err := e.db.(*pebble.DB).Excise(context.Background(), pebble.KeyRange{Start: start, End: end})
	panicIfFailed(err, "excise [%x, %x)", start, end)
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
	path := e.fs.PathJoin(e.dir, tableName(t))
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
