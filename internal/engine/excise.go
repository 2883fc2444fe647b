package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Excise removes all keys in [start, end) from the tables themselves, without reading them. So it removes damaged
// blocks as well, and views lose the keys too. It can't cut through a damaged block: if start or end lie in one, it
// fails with a *CorruptError and removes nothing. It makes everything committed before durable, and is durable itself.
func (e *Engine) Excise(start, end []byte) error {
	if e.pace != nil {
		if err := e.pace.fs.room(); err != nil {
			panic(&FailedError{What: fmt.Sprintf("excise [%x, %x)", start, end), Cause: err})
		}
		e.pace.flush()
	} else if err := e.db.Flush(); err != nil {
		panic(&FailedError{What: fmt.Sprintf("excise [%x, %x): flush", start, end), Cause: err})
	}
	in, err := e.checkCuts(start, end)
	for gone := ""; errors.Is(err, os.ErrNotExist) && in.table != gone; {
		// In the real world the table may have been compacted since it was listed. If it is listed again, the file is
		// lost.
		gone = in.table
		in, err = e.checkCuts(start, end)
	}
	if err != nil {
		bad := failed(err, "excise [%x, %x)", start, end)
		bad.In = in
		return bad
	}
	e.views.excise(start, end)
	e.damages.forget()
	if err := e.db.(*pebble.DB).Excise(context.Background(), pebble.KeyRange{Start: start, End: end}); err != nil {
		panic(&FailedError{What: fmt.Sprintf("excise [%x, %x)", start, end), Cause: err})
	}
	if e.pace != nil {
		e.pace.settle()
	} else if err := e.db.Flush(); err != nil {
		// What others have committed meanwhile may have put it into memory, and Pebble has no log.
		panic(&FailedError{What: fmt.Sprintf("excise [%x, %x): flush", start, end), Cause: err})
	}
	return nil
}

// checkCuts reads what Pebble will read of the tables that it cuts: the last key before start and the first one from
// end on. Pebble would take a damaged block for the end of the table, and drop everything beyond.
func (e *Engine) checkCuts(start, end []byte) (Damage, error) {
	levels, err := e.db.(*pebble.DB).SSTables()
	if err != nil {
		return Damage{}, err
	}
	cutAt := func(t pebble.SSTableInfo, key []byte) bool {
		// Where a range that was deleted ends the table, the last key is the end of that range, which is not in it.
		last := bytes.Compare(key, t.Largest.UserKey)
		return bytes.Compare(t.Smallest.UserKey, key) < 0 && (last < 0 || last == 0 && !t.Largest.IsExclusiveSentinel())
	}
	for _, t := range slices.Concat(levels...) {
		d := Damage{table: tableName(t), start: t.Smallest.UserKey, last: t.Largest.UserKey}
		if cutAt(t, start) {
			err = e.checkCut(t, func(it sstable.Iterator) { it.SeekLT(start, 0) })
			// A table that was cut before still shares the whole file. The last key before start may lie in a damaged
			// block that was cut out. Then the table has no key between its beginning and start, which can be read.
			if err != nil && readTable(e.fs, e.fs.PathJoin(e.folder, d.table), d.start, start) == nil {
				err = nil
			}
		}
		// A table that ends before end needs no cut there, and may end with the damaged block.
		if err == nil && cutAt(t, end) {
			err = e.checkCut(t, func(it sstable.Iterator) { it.SeekGE(end, 0) })
		}
		if err != nil {
			return d, err
		}
	}
	return Damage{}, nil
}

// tableName is the file that holds a table, or of which it is a part.
func tableName(t pebble.SSTableInfo) string { return fmt.Sprintf("%v.sst", t.BackingSSTNum) }

// checkCut says what is wrong with what seek reads of a table.
func (e *Engine) checkCut(t pebble.SSTableInfo, seek func(sstable.Iterator)) error {
	r, err := openTable(e.fs, e.fs.PathJoin(e.folder, tableName(t)))
	if err != nil {
		return err
	}
	defer r.Close()
	it, err := r.NewPointIter(context.Background(), sstable.IterOptions{})
	if err != nil {
		return err
	}
	defer it.Close()
	seek(it)
	return it.Error()
}

// openTable opens a table, bypassing Pebble's cache.
func openTable(fs vfs.FS, path string) (*sstable.Reader, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return nil, err
	}
	opts := &pebble.Options{}
	addCommon(opts, &damages{})
	opts.EnsureDefaults()
	return sstable.NewReader(context.Background(), readable, opts.MakeReaderOptions())
}
