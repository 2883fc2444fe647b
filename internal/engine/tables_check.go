package engine

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"sync" //tidy:sync Pebble calls its file system from its own goroutines

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A corrupt block of user data costs only the replicas that have keys in it; see damage.go. Other
// damage of a table cannot be attributed to keys, or concerns keys that no replica can replace.
// Reads and compactions of the table would fail forever, so the disk fails instead.

// tableCheckFS reports the damage of tables that an excision cannot remove.
type tableCheckFS struct {
	vfs.FS
	// fail receives a *FileDamagedError.
	fail func(error)
	// sizes maps the name of a table to its size in bytes, as an int64.
	sizes sync.Map
}

// watchTables makes the database that is opened with o call fail at such damage. files lists its
// live files.
func watchTables(o *pebble.Options, files []liveFile, fail func(error)) {
	fs := &tableCheckFS{FS: o.FS, fail: fail}
	for _, f := range files {
		if strings.HasSuffix(f.name, tableSuffix) {
			fs.sizes.Store(f.name, f.size)
		}
	}
	o.FS = fs
	o.EventListener.DataCorruption = fs.onCorruption
}

// Unwrap implements vfs.FS.
func (fs *tableCheckFS) Unwrap() vfs.FS { return fs.FS }

// Open implements vfs.FS. It checks that a table exists, and has kept its size.
func (fs *tableCheckFS) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(path, opts...)
	name := fs.PathBase(path)
	if !strings.HasSuffix(name, tableSuffix) {
		return f, err
	}
	if errors.Is(err, os.ErrNotExist) {
		fs.fail(errMissing(name))
	}
	if err != nil {
		return nil, err
	}
	table := &checkedTable{File: f, fs: fs, name: name}
	if err := table.checkSize(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return table, nil
}

// Remove implements vfs.FS.
func (fs *tableCheckFS) Remove(path string) error {
	fs.sizes.Delete(fs.PathBase(path))
	return fs.FS.Remove(path)
}

// onCorruption fails the disk, unless the corruption is in a data block of user data.
func (fs *tableCheckFS) onCorruption(info pebble.DataCorruptionInfo) {
	hasMetadata := bytes.Compare(info.Bounds.Start, []byte{spaceData}) < 0
	if hasMetadata || pebble.IsCorruptionError(fs.readStructure(info.Path)) {
		fs.fail(errCorrupt(fs.PathBase(info.Path), info.Details))
	}
}

// readStructure verifies all parts of a table other than its data blocks.
func (fs *tableCheckFS) readStructure(path string) error {
	f, err := fs.Open(path)
	if err != nil {
		return err
	}
	defer f.Close() // which suffices to release the reader
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return err
	}
	r, err := sstable.NewReader(context.Background(), readable, tableReaderOptions())
	if err != nil {
		return err
	}
	layout, err := r.Layout() // reads the indexes
	if err != nil {
		return err
	}
	handles := append(layout.ValueBlock, layout.RangeDel, layout.RangeKey, layout.BlobReferenceIndex)
	for _, filter := range layout.Filter {
		handles = append(handles, filter.Handle)
	}
	var buf []byte
	for _, h := range handles {
		if h.Length == 0 {
			continue // the table has no such block
		}
		size := int(h.Length + block.TrailerLen)
		buf = slices.Grow(buf[:0], size)[:size]
		if _, err := f.ReadAt(buf, int64(h.Offset)); err != nil {
			return err
		}
		if err := block.ValidateChecksum(block.ChecksumTypeCRC32c, buf, h); err != nil {
			return err
		}
	}
	return nil
}

// checkedTable is a table that is open for reading.
type checkedTable struct {
	vfs.File
	fs   *tableCheckFS
	name string
}

// checkSize fails the disk if the table's size has changed since it was first seen.
func (t *checkedTable) checkSize() error {
	info, err := t.Stat()
	if err != nil {
		return err
	}
	if want, _ := t.fs.sizes.LoadOrStore(t.name, info.Size()); want != info.Size() {
		err = errWrongSize(t.name, info.Size(), want.(int64))
		t.fs.fail(err)
	}
	return err
}

// ReadAt implements vfs.File. Pebble never reads beyond the end of an intact table.
func (t *checkedTable) ReadAt(p []byte, off int64) (int, error) {
	n, err := t.File.ReadAt(p, off)
	if errors.Is(err, io.EOF) {
		err = errors.Join(err, t.checkSize())
	}
	return n, err
}
