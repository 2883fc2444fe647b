package engine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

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
