package engine

import (
	"errors"
	"strings"
	"sync/atomic" //tidy:sync Pebble calls its file system from its own goroutines

	"github.com/cockroachdb/pebble/v2/vfs"

	"ordeal/internal/engine/wal"
)

// logDir implements wal.Dir on a Pebble file system.
type logDir struct {
	fs   vfs.FS
	path string
}

// List implements wal.Dir.
func (d logDir) List() ([]string, error) { return d.fs.List(d.path) }

// Open implements wal.Dir.
func (d logDir) Open(name string) (wal.File, error) {
	file, err := d.fs.OpenReadWrite(d.fs.PathJoin(d.path, name), vfs.WriteCategoryUnspecified)
	return logFile{file}, err
}

// Remove implements wal.Dir.
func (d logDir) Remove(name string) error { return d.fs.Remove(d.fs.PathJoin(d.path, name)) }

// Sync implements wal.Dir.
func (d logDir) Sync() error {
	dir, err := d.fs.OpenDir(d.path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// logFile implements wal.File on a Pebble file.
type logFile struct{ vfs.File }

// Size implements wal.File.
func (f logFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// Sync implements wal.File.
func (f logFile) Sync() error { return f.SyncData() }

// orderedFS syncs the engine's log before every write to Pebble's manifest, which is how Pebble
// makes a flush durable. Otherwise tables could contain commits that the log has lost, such as an
// apply state without the entries it refers to.
type orderedFS struct {
	vfs.FS
	// log is nil until the engine's log has been opened.
	log atomic.Pointer[wal.Log]
}

// Unwrap implements vfs.FS.
func (fs *orderedFS) Unwrap() vfs.FS { return fs.FS }

// Create implements vfs.FS.
func (fs *orderedFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(path, c)
	if err != nil || !strings.HasPrefix(fs.PathBase(path), manifestPrefix) {
		return f, err
	}
	return &manifest{File: f, fs: fs}, nil
}

// manifest is Pebble's manifest file, whose writes first sync the engine's log.
type manifest struct {
	vfs.File
	fs *orderedFS
}

// Write implements vfs.File.
func (m *manifest) Write(p []byte) (int, error) {
	if log := m.fs.log.Load(); log != nil {
		if err := log.Sync(); err != nil {
			return 0, err
		}
	}
	return m.File.Write(p)
}
