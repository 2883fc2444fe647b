package crashfs

import (
	"io"
	"os"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"ordeal/internal/kv/engine"
)

// file is an open file of a FS, with its own read offset. Write appends.
type file struct {
	fs         *FS
	name       string
	kind       engine.FileKind
	inode      *inode
	readOffset int
	closed     bool
}

// Read implements vfs.File.
func (f *file) Read(p []byte) (int, error) {
	n, err := f.ReadAt(p, int64(f.readOffset))
	f.readOffset += n
	if n > 0 {
		return n, nil
	}
	return 0, err
}

// ReadAt implements vfs.File.
func (f *file) ReadAt(p []byte, off int64) (int, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if err := f.fs.checkReadable(f.kind, f.name); err != nil {
		return 0, err
	}
	if err := f.fs.pickError(engine.OpReadFile, f.kind, f.name); err != nil {
		return 0, err
	}
	if off > int64(f.inode.data.size()) {
		return 0, io.EOF
	}
	n := f.inode.data.readAt(p, int(off))
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// Write implements vfs.File. It appends to the file, which has only one writer.
func (f *file) Write(p []byte) (int, error) { return f.WriteAt(p, int64(f.inode.data.size())) }

// WriteAt implements vfs.File.
func (f *file) WriteAt(p []byte, off int64) (int, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if isWrittenInBackground(f.kind) {
		if !f.fs.frozen {
			f.inode.writeAt(p, int(off))
		}
		return len(p), nil
	}

	fits := f.fs.bytesThatFit(f, int(off), len(p))
	if err := f.fs.pickError(engine.OpWriteFile, f.kind, f.name); err != nil {
		written := f.fs.errorPicker.WrittenBeforeFailure(fits)
		f.inode.writeAt(p[:written], int(off))
		return written, err
	}
	f.fs.perform(engine.OpWriteFile, f.kind, func() {
		if picker := f.fs.crashPicker; picker != nil && fits > 1 {
			f.inode.writeAt(p[:picker.TearAt(fits)], int(off))
			f.fs.visit(f.kind, engine.OpWriteFile, DuringOp)
		}
		f.inode.writeAt(p[:fits], int(off))
	})
	if fits < len(p) {
		return fits, &os.PathError{Op: "write", Path: f.name, Err: syscall.ENOSPC}
	}
	return fits, nil
}

// Sync implements vfs.File.
func (f *file) Sync() (err error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if err := f.fs.pickError(engine.OpSyncFile, f.kind, f.name); err != nil {
		_ = f.inode.sync(true /* fails */) // marks the pages clean; the picker's error replaces its EIO
		return err
	}
	f.fs.perform(engine.OpSyncFile, f.kind, func() { err = f.inode.sync(f.fs.syncsFail) })
	return err
}

// SyncData implements vfs.File.
func (f *file) SyncData() error { return f.Sync() }

// SyncTo implements vfs.File. It syncs nothing, as the interface allows.
func (f *file) SyncTo(int64) (fullSync bool, err error) { return false, nil }

// Stat implements vfs.File.
func (f *file) Stat() (vfs.FileInfo, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if err := f.fs.pickError(engine.OpStatFile, f.kind, f.name); err != nil {
		return nil, err
	}
	return fileInfo{name: f.name, size: int64(f.inode.data.size())}, nil
}

// Close implements vfs.File.
func (f *file) Close() error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if !f.closed {
		f.closed = true
		f.inode.handles--
	}
	return nil
}

// Preallocate implements vfs.File.
func (f *file) Preallocate(int64, int64) error { return nil }

// Prefetch implements vfs.File.
func (f *file) Prefetch(int64, int64) error { return nil }

// Fd implements vfs.File.
func (f *file) Fd() uintptr { return vfs.InvalidFd }

// dir is an open handle to the directory or to its parent. Its name is the full path, and it has no
// inode, so it must not be read or written. Syncing the parent does nothing.
type dir struct{ file }

// Sync implements vfs.File. It makes the current directory entries durable.
func (d *dir) Sync() error {
	if d.name != Dir {
		return nil
	}
	return d.fs.syncDir()
}

// SyncData implements vfs.File.
func (d *dir) SyncData() error { return d.Sync() }

// Close implements vfs.File.
func (d *dir) Close() error { return nil }

// Stat implements vfs.File.
func (d *dir) Stat() (vfs.FileInfo, error) { return d.fs.Stat(d.name) }

// fileInfo describes a file. It has no timestamps, which would differ between runs.
type fileInfo struct {
	name string
	size int64
	dir  bool
}

// Name implements os.FileInfo.
func (i fileInfo) Name() string { return i.name }

// Size implements os.FileInfo.
func (i fileInfo) Size() int64 { return i.size }

// Mode implements os.FileInfo.
func (i fileInfo) Mode() os.FileMode {
	if i.dir {
		return os.ModeDir | 0o755
	}
	return 0o644
}

// ModTime implements os.FileInfo.
func (i fileInfo) ModTime() time.Time { return time.Time{} }

// IsDir implements os.FileInfo.
func (i fileInfo) IsDir() bool { return i.dir }

// Sys implements os.FileInfo.
func (i fileInfo) Sys() any { return nil }

// DeviceID implements vfs.FileInfo.
func (i fileInfo) DeviceID() vfs.DeviceID { return vfs.DeviceID{} }

// isWrittenInBackground reports whether a goroutine of Pebble writes such files while other file
// operations proceed. These writes have no reproducible order, and so are no crash points. A power
// loss before the file's sync leaves the same states, because it may keep any prefix.
func isWrittenInBackground(k engine.FileKind) bool {
	return k == engine.StagedFile || k == engine.TableFile || k == engine.BlobFile
}
