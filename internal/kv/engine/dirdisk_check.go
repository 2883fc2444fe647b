package engine

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync" //tidy:sync Pebble calls its file system from its own goroutines
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// When Pebble opens a directory, it deletes every file that its manifest does not list, and it
// starts a new database if it finds no manifest. A real disk therefore first checks its directory
// without changing it. The check reads the manifest and the sizes of the files. Corruption inside
// tables and blob files is found when they are read; see tableCheckFS and blobCheckFS.
//
// Raft assumes that a node remembers its votes and the entries that it has acknowledged. A store
// that detects the loss of either therefore never rejoins, and a store with a new ID replaces it.
// Repairing single entries from other replicas, as in protocol-aware recovery (FAST 2018), would
// copy less data, but is not implemented.
//
// This damage goes unnoticed: a file that is truncated together with its mark, a table that is
// replaced by a valid one of the same size, and a staged table of a snapshot that disappears while
// its node is down.

// formatMarkerName stands for the empty file whose name tells Pebble its format.
const formatMarkerName = "marker.format-version.*"

// checkedDir describes a directory that has passed checkDir. Its zero value describes a new one.
type checkedDir struct {
	// flushed is the state of the tables.
	flushed flushedState
	// files lists the live tables and blob files.
	files []liveFile
}

// liveFile is a table or a blob file that the manifest lists.
type liveFile struct {
	name string
	// size is the length of the file in bytes.
	size int64
}

// checkDir returns an error if Pebble must not open a directory, which the caller has locked.
func checkDir(fs vfs.FS, dir string, lock *pebble.Lock) (c checkedDir, err error) {
	names, err := fs.List(dir)
	if err != nil {
		return c, err
	}
	mark, err := readManifestMark(fs, dir)
	if err != nil {
		return c, err
	}
	found, err := pebble.Peek(dir, fs)
	if err != nil {
		return c, corruptUnlessFailed("marker.*", err)
	}
	// A crash during the first start may leave a directory without markers, but also without data.
	hasData := slices.ContainsFunc(names, isDataFile)
	switch {
	case !found.Exists && (hasData || mark.Number > 0):
		return c, errMissing(manifestMarkerName)
	case !found.Exists:
		return c, nil
	case found.FormatMajorVersion == pebble.FormatDefault && hasData:
		return c, errMissing(formatMarkerName)
	}

	manifest := fs.PathBase(found.ManifestFilename)
	if err := mark.verify(fs, dir, manifest); err != nil {
		return c, err
	}
	return c, c.checkTables(fs, dir, lock, manifest)
}

// isDataFile reports whether a file holds keys or Raft entries.
func isDataFile(name string) bool {
	kind := KindOfFile(name)
	return kind == SegmentFile || kind == TableFile || kind == BlobFile
}

// corruptUnlessFailed blames a file for an error of its parser. It returns the error of a failed
// file operation unchanged.
func corruptUnlessFailed(name string, err error) error {
	if _, failed := errors.AsType[syscall.Errno](err); failed {
		return err
	}
	return errCorrupt(name, err)
}

// checkTables opens the database for reading, checks the files that its manifest lists, and sets
// c.files and c.flushed.
func (c *checkedDir) checkTables(fs vfs.FS, dir string, lock *pebble.Lock, manifest string) (err error) {
	o := dirOptions(&damageTracker{})
	o.FS = unusedFilesFS{FS: fs}
	o.Lock = lock
	o.ReadOnly = true
	o.DisableConsistencyCheck = true // it omits blob files
	o.Experimental.CompactionScheduler = immediateScheduler{}
	db, err := pebble.Open(dir, o)
	if err != nil {
		return corruptUnlessFailed(manifest, err)
	}
	defer func() { err = errors.Join(err, db.Close()) }()

	c.files = listLiveFiles(db)
	if err := checkSizes(fs, dir, c.files); err != nil {
		return err
	}
	c.flushed, err = readFlushedState(db)
	return err
}

// listLiveFiles returns the tables and blob files of db. A table that was partly excised may occur
// several times.
func listLiveFiles(db database) (files []liveFile) {
	// Despite its name, this is the only way to list the blob files.
	version := db.(*pebble.DB).DebugCurrentVersion()
	for _, level := range version.Levels {
		for t := range level.All() {
			backing := t.TableBacking
			files = append(files, liveFile{name: backing.DiskFileNum.String() + tableSuffix, size: int64(backing.Size)})
		}
	}
	for b := range version.BlobFiles.All() {
		files = append(files, liveFile{name: blobName(uint64(b.Physical.FileNum)), size: int64(b.Physical.Size)})
	}
	return files
}

// checkSizes returns an error for the first file that is missing or has another size.
func checkSizes(fs vfs.FS, dir string, files []liveFile) error {
	for _, f := range files {
		info, err := fs.Stat(fs.PathJoin(dir, f.name))
		switch {
		case errors.Is(err, os.ErrNotExist):
			return errMissing(f.name)
		case err != nil:
			return err
		case info.Size() != f.size:
			return errWrongSize(f.name, info.Size(), f.size)
		}
	}
	return nil
}

// unusedFilesFS makes two kinds of files appear empty, so that their damage has no effect: Pebble's
// own WAL, which is disabled, and the copy of its options, which each start writes anew.
type unusedFilesFS struct{ vfs.FS }

// Unwrap implements vfs.FS.
func (fs unusedFilesFS) Unwrap() vfs.FS { return fs.FS }

// Open implements vfs.FS.
func (fs unusedFilesFS) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	name := fs.PathBase(path)
	if strings.HasPrefix(name, optionsPrefix) || strings.HasSuffix(name, pebbleLogSuffix) {
		return vfs.NewMemFile(nil), nil
	}
	return fs.FS.Open(path, opts...)
}

// Pebble takes the first invalid record of its manifest for a torn write. It ignores the rest,
// returns to an earlier set of tables, and deletes the newer ones. The engine's log cannot restore
// them: it has released their records, and ingestions and excisions bypass it.
//
// After each sync of the manifest, a real disk therefore records the manifest's length and checksum
// in a file of its own, the manifest's mark. A mark stays true whatever happens later, because a
// manifest only grows, and its successor has a higher number. Builds that do not know the file can
// thus share a directory with those that do, and the file needs no cluster version.

const (
	// manifestMarkName is the name of the file that holds the mark.
	manifestMarkName = "synced-manifest"
	// manifestMarkerName stands for the empty file whose name tells Pebble its current manifest.
	manifestMarkerName = "marker.manifest.*"
)

// manifestMark describes the durable part of the current manifest. It is stored in little-endian
// order, followed by its CRC-32C. The zero value proves nothing.
type manifestMark struct {
	// Number is the number in the manifest's name.
	Number uint64
	// Size is the length of the durable part in bytes.
	Size int64
	// Checksum is the CRC-32C of that part.
	Checksum uint32
}

// encode returns the content of the mark's file.
func (m manifestMark) encode() []byte {
	b, _ := binary.Append(nil, binary.LittleEndian, m) // all fields have a fixed size
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// readManifestMark returns the mark in dir, or the zero value if its file is missing or invalid.
func readManifestMark(fs vfs.FS, dir string) (m manifestMark, err error) {
	content, err := readFile(fs, fs.PathJoin(dir, manifestMarkName))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return m, err
	}
	_, err = binary.Decode(content, binary.LittleEndian, &m)
	if err != nil || !strings.HasPrefix(string(content), string(m.encode())) {
		return manifestMark{}, nil
	}
	return m, nil
}

// readFile returns the content of a file.
func readFile(fs vfs.FS, path string) ([]byte, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}

// manifestNumber returns the number in the name of a manifest, or 0 for another name.
func manifestNumber(name string) uint64 {
	digits, isManifest := strings.CutPrefix(name, manifestPrefix)
	number, err := strconv.ParseUint(digits, 10, 64)
	if !isManifest || err != nil {
		return 0
	}
	return number
}

// verify returns an error if the current manifest, which has the given name, lacks something that
// was durable. The mark of an earlier manifest proves nothing.
func (m manifestMark) verify(fs vfs.FS, dir, name string) error {
	number := manifestNumber(name)
	if number < m.Number {
		problem := fmt.Sprintf("names %s, which %s%06d has replaced", name, manifestPrefix, m.Number)
		return &FileDamagedError{File: manifestMarkerName, Problem: problem}
	}
	content, err := readFile(fs, fs.PathJoin(dir, name))
	switch {
	case errors.Is(err, os.ErrNotExist):
		return errMissing(name)
	case err != nil || number > m.Number:
		return err
	case int64(len(content)) < m.Size:
		problem := fmt.Sprintf("has %d bytes, but %d were synced", len(content), m.Size)
		return &FileDamagedError{File: name, Problem: problem}
	case crc32.Checksum(content[:m.Size], castagnoli) != m.Checksum:
		return errCorrupt(name, errors.New("checksum mismatch"))
	}
	return nil
}

// markingFS keeps the manifest's mark up to date. Pebble writes its manifests under one lock.
type markingFS struct {
	vfs.FS
	dir string
	// fail receives an error of writing the mark.
	fail func(error)
	// newest is the manifest that was created last.
	newest *markedManifest
}

// markManifests makes the database that is opened in dir with o keep a mark.
func markManifests(dir string, o *pebble.Options, fail func(error)) {
	fs := &markingFS{FS: o.FS, dir: dir, fail: fail}
	o.FS = fs
	// Pebble syncs a new manifest before it makes it the current one, and then reports the
	// creation.
	o.EventListener.ManifestCreated = func(info pebble.ManifestCreateInfo) {
		if info.Err == nil {
			fs.newest.isCurrent = true
			fs.write(fs.newest.written)
		}
	}
}

// Unwrap implements vfs.FS.
func (fs *markingFS) Unwrap() vfs.FS { return fs.FS }

// Create implements vfs.FS.
func (fs *markingFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(path, c)
	number := manifestNumber(fs.PathBase(path))
	if err != nil || number == 0 {
		return f, err
	}
	fs.newest = &markedManifest{File: f, fs: fs, written: manifestMark{Number: number}}
	return fs.newest, nil
}

// write overwrites and syncs the mark. A torn write leaves an invalid mark, which proves nothing.
func (fs *markingFS) write(m manifestMark) {
	f, err := fs.OpenReadWrite(fs.PathJoin(fs.dir, manifestMarkName), vfs.WriteCategoryUnspecified)
	if err == nil {
		_, err = f.WriteAt(m.encode(), 0)
		err = errors.Join(err, f.SyncData(), f.Close())
	}
	if err != nil {
		fs.fail(&FailedError{Op: "write " + manifestMarkName, Cause: err})
	}
}

// markedManifest is a manifest that is being written.
type markedManifest struct {
	vfs.File
	fs *markingFS
	// written describes all bytes written so far.
	written manifestMark
	// isCurrent is set once a restart would use this manifest.
	isCurrent bool
}

// Write implements vfs.File.
func (m *markedManifest) Write(p []byte) (int, error) {
	// A file may modify p. After an error, Pebble does not sync the manifest again.
	m.written.Checksum = crc32.Update(m.written.Checksum, castagnoli, p)
	m.written.Size += int64(len(p))
	return m.File.Write(p)
}

// Sync implements vfs.File.
func (m *markedManifest) Sync() error {
	err := m.File.Sync()
	if err == nil && m.isCurrent {
		m.fs.write(m.written)
	}
	return err
}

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

// watchTables makes the database that is opened with o call fail if a table has damage that an
// excision cannot remove. files lists its live files.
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
