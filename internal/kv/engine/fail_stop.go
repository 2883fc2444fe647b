package engine

import (
	"errors"
	"os"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble cannot be trusted with a failed file operation. Version 2.1 mistakes a failed read during
// an excision for the end of a table, and drops the rest of that table. It repeats a failed flush
// or compaction without a pause, and it cannot continue after a failed write of its manifest.
//
// The node therefore stops inside the failed operation, before Pebble sees the error. To Pebble
// that is a crash, from which it recovers. A guard around the one faulty call would leave all other
// error paths to be trusted, in this release of Pebble and in the next.
//
// The price is that a node stops for an error that a retry might have overcome. Its regions have
// other replicas, and a restart loses nothing. TestEveryOperationMayFail fails each file operation
// in turn.

// failStopFS is the file system of Pebble. It stops the node when the disk fails an operation.
//
// It does not intercept Link, whose failure makes Pebble copy the file, or the hints Preallocate
// and Prefetch.
type failStopFS struct {
	vfs.FS
	// stop ends the process. It may be called on any of Pebble's goroutines. A simulated process
	// cannot end there, so its stop returns: true to repeat the operation, and false to pass the
	// error on to Pebble.
	stop func(*FailedError) (repeat bool)
}

// isDiskFailure reports whether err is a failure of the disk. Pebble expects missing files, and a
// lack of descriptors may pass before anything depends on the file.
func isDiskFailure(err error) bool {
	errno, isErrno := errors.AsType[syscall.Errno](err)
	return isErrno && !errno.Is(os.ErrNotExist) && errno != syscall.EMFILE && errno != syscall.ENFILE
}

// check stops the node if err, the result of an operation on path, is a failure of the disk. It
// reports whether the operation must be repeated.
func (fs *failStopFS) check(op FileOp, path string, err error) (repeat bool) {
	if err == nil || !isDiskFailure(err) {
		return false
	}
	return fs.stop(&FailedError{Op: string(op) + " of " + path, Cause: err})
}

// checked returns the result of an operation on path; see [failStopFS.check].
func checked[T any](fs *failStopFS, op FileOp, path string, do func() (T, error)) (T, error) {
	result, err := do()
	if fs.check(op, path, err) {
		return do()
	}
	return result, err
}

// perform is like checked for an operation without a result.
func (fs *failStopFS) perform(op FileOp, path string, do func() error) error {
	err := do()
	if fs.check(op, path, err) {
		return do()
	}
	return err
}

// open performs an operation that returns a file, and intercepts the operations on that file.
func (fs *failStopFS) open(op FileOp, path string, do func() (vfs.File, error)) (vfs.File, error) {
	f, err := checked(fs, op, path, do)
	if err != nil {
		return nil, err
	}
	return &failStopFile{File: f, fs: fs, path: path}, nil
}

// Unwrap implements vfs.FS.
func (fs *failStopFS) Unwrap() vfs.FS { return fs.FS }

// Create implements vfs.FS.
func (fs *failStopFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return fs.open(OpCreateFile, path, func() (vfs.File, error) { return fs.FS.Create(path, c) })
}

// Open implements vfs.FS.
func (fs *failStopFS) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	return fs.open(OpOpenFile, path, func() (vfs.File, error) { return fs.FS.Open(path, opts...) })
}

// OpenDir implements vfs.FS.
func (fs *failStopFS) OpenDir(path string) (vfs.File, error) {
	return fs.open(OpOpenFile, path, func() (vfs.File, error) { return fs.FS.OpenDir(path) })
}

// Remove implements vfs.FS.
func (fs *failStopFS) Remove(path string) error {
	return fs.perform(OpRemoveFile, path, func() error { return fs.FS.Remove(path) })
}

// Rename implements vfs.FS.
func (fs *failStopFS) Rename(oldPath, newPath string) error {
	return fs.perform(OpRenameFile, oldPath, func() error { return fs.FS.Rename(oldPath, newPath) })
}

// List implements vfs.FS.
func (fs *failStopFS) List(path string) ([]string, error) {
	return checked(fs, OpReadFile, path, func() ([]string, error) { return fs.FS.List(path) })
}

// Stat implements vfs.FS.
func (fs *failStopFS) Stat(path string) (vfs.FileInfo, error) {
	return checked(fs, OpStatFile, path, func() (vfs.FileInfo, error) { return fs.FS.Stat(path) })
}

// failStopFile is an open file of a failStopFS.
type failStopFile struct {
	vfs.File
	fs   *failStopFS
	path string
}

// Read implements vfs.File.
func (f *failStopFile) Read(p []byte) (int, error) {
	return checked(f.fs, OpReadFile, f.path, func() (int, error) { return f.File.Read(p) })
}

// ReadAt implements vfs.File.
func (f *failStopFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	if f.fs.check(OpReadFile, f.path, err) {
		return f.File.ReadAt(p, off)
	}
	return n, err
}

// Write implements vfs.File.
func (f *failStopFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	if f.fs.check(OpWriteFile, f.path, err) {
		rest, err := f.File.Write(p[n:])
		return n + rest, err
	}
	return n, err
}

// Stat implements vfs.File.
func (f *failStopFile) Stat() (vfs.FileInfo, error) {
	return checked(f.fs, OpStatFile, f.path, f.File.Stat)
}

// Sync implements vfs.File.
func (f *failStopFile) Sync() error { return f.fs.perform(OpSyncFile, f.path, f.File.Sync) }

// SyncData implements vfs.File.
func (f *failStopFile) SyncData() error { return f.fs.perform(OpSyncFile, f.path, f.File.SyncData) }

// SyncTo implements vfs.File.
func (f *failStopFile) SyncTo(length int64) (fullSync bool, err error) {
	return checked(f.fs, OpSyncFile, f.path, func() (bool, error) { return f.File.SyncTo(length) })
}

// Close implements vfs.File. A failed close has released the file, and so is never repeated.
func (f *failStopFile) Close() error {
	err := f.File.Close()
	if f.fs.check(OpCloseFile, f.path, err) {
		return nil
	}
	return err
}
