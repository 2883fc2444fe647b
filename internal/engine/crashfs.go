package engine

import (
	"cmp"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"sync" //tidy:sync Pebble calls its file system from its own goroutines

	"github.com/cockroachdb/pebble/v2/vfs"
)

// crashFS is an in-memory file system that simulates power loss. It has a single directory, which
// is all that Pebble needs.
//
// A power loss preserves the state that POSIX guarantees: the synced bytes of each file, under the
// names that the directory had when it was last synced. As on Linux, a random part of the later
// changes survives too; see crashdir.go and page_cache.go.
type crashFS struct {
	// FS is nil. It stands for the methods that only the checkpoints and the WAL of Pebble call,
	// neither of which the engine uses.
	vfs.FS
	// mu guards the fields below and all inodes. Pebble's goroutines use the file system too.
	mu sync.Mutex
	directory
	// rng decides which unsynced changes survive a power loss. If it is nil, none do.
	rng *rand.Rand
	// picker is notified of each file operation. It is nil unless the current activity crashes.
	picker *crashPicker
	// errorPicker may make an operation fail. It is usually nil; see file_errors.go.
	errorPicker *errorPicker
	// frozen is set on power loss. Writes are then ignored, including those of a database that is
	// being closed.
	frozen bool
	// locked is set while a database holds the directory's lock. A crash releases it.
	locked bool
	// fault is the injected fault, if any; see disk_fault.go.
	fault diskFault
	// freeBytes, if not 0, overrides the reported free space.
	freeBytes uint64
	// syncsFail makes every sync fail without writing anything.
	syncsFail bool
}

// simDir is the path of the only directory.
const simDir = "/disk"

func newCrashFS() *crashFS {
	return &crashFS{directory: directory{names: map[string]*inode{}, durable: map[string]*inode{}}}
}

// freeze simulates power loss.
func (fs *crashFS) freeze() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.frozen = true
}

// thaw ends the power loss and resets the directory to its state on disk.
func (fs *crashFS) thaw() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.losePower(fs.rng)
	fs.frozen = false
	fs.locked = false
}

// unfreeze simulates a process exit without power loss: the file system keeps the state that it had
// before freeze.
func (fs *crashFS) unfreeze() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.frozen = false
	fs.locked = false
}

// restore replaces all files. None of the old ones may be used afterward.
func (fs *crashFS) restore(files directory) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.release()
	fs.directory = files
}

// setPicker sets the picker, which may be nil.
func (fs *crashFS) setPicker(p *crashPicker) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.picker = p
}

// syncDir makes the current directory entries durable.
func (fs *crashFS) syncDir() error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if err := fs.errorPicker.fail(OpSyncFile, directoryFile, simDir); err != nil {
		return err
	}
	fs.perform(OpSyncFile, directoryFile, fs.sync)
	return nil
}

// perform calls do between the crash points of a file operation, unless the file system is frozen.
// The caller must hold the mutex.
func (fs *crashFS) perform(op FileOp, kind fileKind, do func()) {
	if fs.frozen {
		return
	}
	fs.picker.visit(kind, op, beforeOp)
	do()
	fs.picker.visit(kind, op, afterOp)
}

// changeDir performs an operation that changes the directory. The caller must hold the mutex.
func (fs *crashFS) changeDir(op FileOp, c dirChange) error {
	name := cmp.Or(c.added, c.removed)
	kind := kindOfFile(name)
	if err := fs.errorPicker.fail(op, kind, name); err != nil {
		return err
	}
	fs.perform(op, kind, func() { fs.change(c) })
	return nil
}

// openInode returns an open file of n. The caller must hold the mutex.
func (fs *crashFS) openInode(name string, n *inode) *file {
	n.handles++
	return &file{fs: fs, name: name, kind: kindOfFile(name), inode: n}
}

// baseName returns the name of p within the directory. inside is false for the directory itself and
// for paths outside it.
func baseName(p string) (name string, inside bool) {
	dir, name := path.Split(path.Clean(p))
	return name, path.Clean(dir) == simDir
}

func notExistError(op, p string) error {
	return &os.PathError{Op: op, Path: p, Err: os.ErrNotExist}
}

// Create implements vfs.FS.
func (fs *crashFS) Create(p string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.createInode("create", p)
}

// createInode links a new inode into the directory, and opens it. The caller must hold the mutex.
func (fs *crashFS) createInode(op, p string) (vfs.File, error) {
	name, inside := baseName(p)
	if !inside {
		return nil, notExistError(op, p)
	}
	if err := fs.checkDescriptors(p); err != nil {
		return nil, err
	}
	n := &inode{}
	if err := fs.changeDir(opCreateFile, dirChange{added: name, inode: n}); err != nil {
		return nil, err
	}
	return fs.openInode(name, n), nil
}

// Open implements vfs.FS.
func (fs *crashFS) Open(p string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.openExisting(p)
	if err != nil {
		return nil, err
	}
	for _, o := range opts {
		o.Apply(f)
	}
	return f, nil
}

// openExisting opens the file at path p.
func (fs *crashFS) openExisting(p string) (*file, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, name, err := fs.lookup("open", p)
	if err != nil {
		return nil, err
	}
	if err := fs.checkOpening(kindOfFile(name), p); err != nil {
		return nil, err
	}
	return fs.openInode(name, n), nil
}

// lookup returns the inode and the base name of path p. op names the operation in the error. The
// caller must hold the mutex.
func (fs *crashFS) lookup(op, p string) (*inode, string, error) {
	name, inside := baseName(p)
	n := fs.names[name]
	if !inside || n == nil {
		return nil, "", notExistError(op, p)
	}
	return n, name, nil
}

// OpenReadWrite implements vfs.FS. Only the engine uses it; Pebble does not in this configuration.
func (fs *crashFS) OpenReadWrite(p string, _ vfs.DiskWriteCategory, _ ...vfs.OpenOption) (vfs.File, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, name, err := fs.lookup("open for writing", p)
	if err != nil {
		return fs.createInode("open for writing", p)
	}
	if err := fs.checkOpening(kindOfFile(name), p); err != nil {
		return nil, err
	}
	return fs.openInode(name, n), nil
}

// checkOpening returns the error with which the opening of an existing file fails, if any. The
// caller must hold the mutex.
func (fs *crashFS) checkOpening(kind fileKind, p string) error {
	if err := fs.checkDescriptors(p); err != nil {
		return err
	}
	return fs.errorPicker.fail(opOpenFile, kind, p)
}

// OpenDir implements vfs.FS.
func (fs *crashFS) OpenDir(p string) (vfs.File, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if err := fs.checkOpening(directoryFile, p); err != nil {
		return nil, err
	}
	return &dir{fs: fs, path: path.Clean(p)}, nil
}

// Remove implements vfs.FS.
func (fs *crashFS) Remove(p string) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, name, err := fs.lookup("remove", p)
	if err != nil {
		return err
	}
	return fs.changeDir(opRemoveFile, dirChange{removed: name, inode: n})
}

// Rename implements vfs.FS.
func (fs *crashFS) Rename(oldPath, newPath string) error {
	return fs.addName(OpRenameFile, oldPath, newPath)
}

// Link implements vfs.FS.
func (fs *crashFS) Link(oldPath, newPath string) error {
	return fs.addName(opLinkFile, oldPath, newPath)
}

// addName performs a rename or a link.
func (fs *crashFS) addName(op FileOp, oldPath, newPath string) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, oldName, err := fs.lookup(string(op), oldPath)
	if err != nil {
		return err
	}
	newName, inside := baseName(newPath)
	if !inside {
		return notExistError(string(op), newPath)
	}
	c := dirChange{added: newName, inode: n}
	if op == OpRenameFile {
		c.removed = oldName
	}
	return fs.changeDir(op, c)
}

// MkdirAll implements vfs.FS. The directory always exists.
func (fs *crashFS) MkdirAll(p string, _ os.FileMode) error {
	if c := path.Clean(p); c != simDir && c != path.Dir(simDir) {
		return &os.PathError{Op: "mkdir", Path: p, Err: errors.ErrUnsupported}
	}
	return nil
}

// Lock implements vfs.FS. There is a single lock, for the single directory.
func (fs *crashFS) Lock(p string) (io.Closer, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if fs.locked {
		return nil, &os.PathError{Op: "lock", Path: p, Err: os.ErrExist}
	}
	fs.locked = true
	return &lock{fs: fs}, nil
}

// lock is a held lock on the directory of a crashFS.
type lock struct{ fs *crashFS }

// Close releases the lock.
func (l *lock) Close() error {
	l.fs.mu.Lock()
	defer l.fs.mu.Unlock()
	l.fs.locked = false
	return nil
}

// List implements vfs.FS. Names are sorted, so that callers do not depend on map order.
func (fs *crashFS) List(p string) ([]string, error) {
	if path.Clean(p) != simDir {
		return nil, notExistError("list", p)
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if err := fs.errorPicker.fail(opReadFile, directoryFile, p); err != nil {
		return nil, err
	}
	return slices.Sorted(maps.Keys(fs.names)), nil
}

// Stat implements vfs.FS.
func (fs *crashFS) Stat(p string) (vfs.FileInfo, error) {
	if c := path.Clean(p); c == simDir || c == path.Dir(simDir) {
		return fileInfo{name: path.Base(c), dir: true}, nil
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, name, err := fs.lookup("stat", p)
	if err != nil {
		return nil, err
	}
	if err := fs.errorPicker.fail(opStatFile, kindOfFile(name), p); err != nil {
		return nil, err
	}
	return fileInfo{name: name, size: int64(n.data.size())}, nil
}

// PathBase implements vfs.FS.
func (fs *crashFS) PathBase(p string) string { return path.Base(p) }

// PathJoin implements vfs.FS.
func (fs *crashFS) PathJoin(elem ...string) string { return path.Join(elem...) }

// PathDir implements vfs.FS.
func (fs *crashFS) PathDir(p string) string { return path.Dir(p) }

// simCapacityBytes is the size that a simulated disk reports. No run comes close to filling it.
const simCapacityBytes = 1 << 40

// simLowBytes is the free space of a simulated disk that is low on space. It is slightly less than
// the default reserve of a store.
const simLowBytes = 56 << 20

// GetDiskUsage implements vfs.FS. It reports ample free space unless the disk has a fault.
func (fs *crashFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	u := vfs.DiskUsage{AvailBytes: simCapacityBytes, TotalBytes: simCapacityBytes}
	if fs.fault.OutOfSpace() {
		fs.fault.failedOps++
		u.AvailBytes = simLowBytes
	}
	if fs.fault.Full {
		u.AvailBytes = 0
	}
	if fs.freeBytes != 0 {
		u.AvailBytes = fs.freeBytes
	}
	return u, nil
}

// Unwrap implements vfs.FS.
func (fs *crashFS) Unwrap() vfs.FS { return nil }
