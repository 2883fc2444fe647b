// Package crashfs is an in-memory file system that simulates power loss, failed syncs, and full or
// unreadable disks. Package simdisk decides when these happen.
package crashfs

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

	"ordeal/internal/kv/engine"
)

// FS is an in-memory file system that simulates power loss. It has a single directory, which
// is all that Pebble needs.
//
// A power loss preserves the state that POSIX guarantees: the synced bytes of each file, under the
// names that the directory had when it was last synced. As on Linux, a random part of the later
// changes survives too; see page_cache.go.
type FS struct {
	// FS is nil. It stands for the methods that only the checkpoints and the WAL of Pebble call,
	// neither of which the engine uses.
	vfs.FS
	// mu guards the fields below and all inodes. Pebble's goroutines use the file system too.
	mu sync.Mutex
	directory
	// Rand decides which unsynced changes survive a power loss. If it is nil, none do.
	Rand *rand.Rand
	// crashPicker is notified of each file operation. It is nil unless the current activity
	// crashes.
	crashPicker CrashPicker
	// errorPicker may make an operation fail. It is usually nil.
	errorPicker ErrorPicker
	// frozen is set from Freeze until the restart. Writes are then ignored, including those of a
	// database that is being closed.
	frozen bool
	// locked is set while a database holds the directory's lock. A crash releases it.
	locked bool
	// fault is the injected fault, if any; see faults.go.
	fault diskFault
	// freeBytes, if not 0, overrides the reported free space.
	freeBytes uint64
	// syncsFail makes every sync fail without writing anything.
	syncsFail bool
}

// Dir is the path of the only directory.
const Dir = "/disk"

// New returns an empty file system.
func New() *FS {
	return &FS{directory: directory{names: map[string]*inode{}, durable: map[string]*inode{}}}
}

// Freeze makes the file system ignore all changes, as if its process had died. RestartMachine or
// RestartProcess must follow.
func (fs *FS) Freeze() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.frozen = true
}

// RestartMachine ends a Freeze with a power loss, which resets the files to their state on disk.
func (fs *FS) RestartMachine() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.losePower(fs.Rand)
	fs.frozen = false
	fs.locked = false
}

// RestartProcess ends a Freeze without a power loss: the file system keeps the state that it had
// before Freeze.
func (fs *FS) RestartProcess() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.frozen = false
	fs.locked = false
}

// Image is a copy of all files, including the content of the page cache.
type Image struct{ files directory }

// Release lets other files reuse the memory of an image that is no longer needed.
func (i *Image) Release() { i.files.release() }

// Capture returns the current state of the files.
func (fs *FS) Capture() *Image {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.capture()
}

// capture is like Capture. The caller must hold the mutex.
func (fs *FS) capture() *Image { return &Image{files: fs.clone()} }

// Restore replaces all files. None of the old ones may be used afterward.
func (fs *FS) Restore(image *Image) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.release()
	fs.directory = image.files
}

// syncDir makes the current directory entries durable.
func (fs *FS) syncDir() error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if err := fs.pickError(engine.OpSyncFile, engine.DirectoryFile, Dir); err != nil {
		return err
	}
	fs.perform(engine.OpSyncFile, engine.DirectoryFile, fs.sync)
	return nil
}

// perform calls do between the crash points of a file operation, unless the file system is frozen.
// The caller must hold the mutex.
func (fs *FS) perform(op engine.FileOp, kind engine.FileKind, do func()) {
	if fs.frozen {
		return
	}
	fs.visit(kind, op, BeforeOp)
	do()
	fs.visit(kind, op, AfterOp)
}

// changeDir performs an operation that changes the directory. The caller must hold the mutex.
func (fs *FS) changeDir(op engine.FileOp, c dirChange) error {
	name := cmp.Or(c.added, c.removed)
	kind := engine.KindOfFile(name)
	if err := fs.pickError(op, kind, name); err != nil {
		return err
	}
	fs.perform(op, kind, func() { fs.change(c) })
	return nil
}

// openInode returns an open file of n. The caller must hold the mutex.
func (fs *FS) openInode(name string, n *inode) *file {
	n.handles++
	return &file{fs: fs, name: name, kind: engine.KindOfFile(name), inode: n}
}

// baseName returns the name of p within the directory. inside is false for the directory itself and
// for paths outside it.
func baseName(p string) (name string, inside bool) {
	dir, name := path.Split(path.Clean(p))
	return name, path.Clean(dir) == Dir
}

func notExistError(op, p string) error {
	return &os.PathError{Op: op, Path: p, Err: os.ErrNotExist}
}

// Create implements vfs.FS.
func (fs *FS) Create(p string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.createInode("create", p)
}

// createInode links a new inode into the directory, and opens it. The caller must hold the mutex.
func (fs *FS) createInode(op, p string) (vfs.File, error) {
	name, inside := baseName(p)
	if !inside {
		return nil, notExistError(op, p)
	}
	if err := fs.checkDescriptors(p); err != nil {
		return nil, err
	}
	n := &inode{}
	if err := fs.changeDir(engine.OpCreateFile, dirChange{added: name, inode: n}); err != nil {
		return nil, err
	}
	return fs.openInode(name, n), nil
}

// Open implements vfs.FS.
func (fs *FS) Open(p string, opts ...vfs.OpenOption) (vfs.File, error) {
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
func (fs *FS) openExisting(p string) (*file, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, name, err := fs.lookup("open", p)
	if err != nil {
		return nil, err
	}
	if err := fs.checkOpening(engine.KindOfFile(name), p); err != nil {
		return nil, err
	}
	return fs.openInode(name, n), nil
}

// lookup returns the inode and the base name of path p. op names the operation in the error. The
// caller must hold the mutex.
func (fs *FS) lookup(op, p string) (*inode, string, error) {
	name, inside := baseName(p)
	n := fs.names[name]
	if !inside || n == nil {
		return nil, "", notExistError(op, p)
	}
	return n, name, nil
}

// OpenReadWrite implements vfs.FS. Only the engine uses it; Pebble does not in this configuration.
func (fs *FS) OpenReadWrite(p string, _ vfs.DiskWriteCategory, _ ...vfs.OpenOption) (vfs.File, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, name, err := fs.lookup("open for writing", p)
	if err != nil {
		return fs.createInode("open for writing", p)
	}
	if err := fs.checkOpening(engine.KindOfFile(name), p); err != nil {
		return nil, err
	}
	return fs.openInode(name, n), nil
}

// checkOpening returns the error with which the opening of an existing file fails, if any. The
// caller must hold the mutex.
func (fs *FS) checkOpening(kind engine.FileKind, p string) error {
	if err := fs.checkDescriptors(p); err != nil {
		return err
	}
	return fs.pickError(engine.OpOpenFile, kind, p)
}

// OpenDir implements vfs.FS.
func (fs *FS) OpenDir(p string) (vfs.File, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if err := fs.checkOpening(engine.DirectoryFile, p); err != nil {
		return nil, err
	}
	return &dir{file{fs: fs, name: path.Clean(p)}}, nil
}

// Remove implements vfs.FS.
func (fs *FS) Remove(p string) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, name, err := fs.lookup("remove", p)
	if err != nil {
		return err
	}
	return fs.changeDir(engine.OpRemoveFile, dirChange{removed: name, inode: n})
}

// Rename implements vfs.FS.
func (fs *FS) Rename(oldPath, newPath string) error {
	return fs.addName(engine.OpRenameFile, oldPath, newPath)
}

// Link implements vfs.FS.
func (fs *FS) Link(oldPath, newPath string) error {
	return fs.addName(engine.OpLinkFile, oldPath, newPath)
}

// addName performs a rename or a link.
func (fs *FS) addName(op engine.FileOp, oldPath, newPath string) error {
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
	if op == engine.OpRenameFile {
		c.removed = oldName
	}
	return fs.changeDir(op, c)
}

// MkdirAll implements vfs.FS. The directory always exists.
func (fs *FS) MkdirAll(p string, _ os.FileMode) error {
	if c := path.Clean(p); c != Dir && c != path.Dir(Dir) {
		return &os.PathError{Op: "mkdir", Path: p, Err: errors.ErrUnsupported}
	}
	return nil
}

// Lock implements vfs.FS. There is a single lock, for the single directory.
func (fs *FS) Lock(p string) (io.Closer, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if fs.locked {
		return nil, &os.PathError{Op: "lock", Path: p, Err: os.ErrExist}
	}
	fs.locked = true
	return &lock{fs: fs}, nil
}

// lock is a held lock on the directory of a FS.
type lock struct{ fs *FS }

// Close releases the lock.
func (l *lock) Close() error {
	l.fs.mu.Lock()
	defer l.fs.mu.Unlock()
	l.fs.locked = false
	return nil
}

// List implements vfs.FS. Names are sorted, so that callers do not depend on map order.
func (fs *FS) List(p string) ([]string, error) {
	if path.Clean(p) != Dir {
		return nil, notExistError("list", p)
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if err := fs.pickError(engine.OpReadFile, engine.DirectoryFile, p); err != nil {
		return nil, err
	}
	return slices.Sorted(maps.Keys(fs.names)), nil
}

// Stat implements vfs.FS.
func (fs *FS) Stat(p string) (vfs.FileInfo, error) {
	if c := path.Clean(p); c == Dir || c == path.Dir(Dir) {
		return fileInfo{name: path.Base(c), dir: true}, nil
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, name, err := fs.lookup("stat", p)
	if err != nil {
		return nil, err
	}
	if err := fs.pickError(engine.OpStatFile, engine.KindOfFile(name), p); err != nil {
		return nil, err
	}
	return fileInfo{name: name, size: int64(n.data.size())}, nil
}

// PathBase implements vfs.FS.
func (fs *FS) PathBase(p string) string { return path.Base(p) }

// PathJoin implements vfs.FS.
func (fs *FS) PathJoin(elem ...string) string { return path.Join(elem...) }

// PathDir implements vfs.FS.
func (fs *FS) PathDir(p string) string { return path.Dir(p) }

// capacityBytes is the size that a simulated disk reports. No run comes close to filling it.
const capacityBytes = 1 << 40

// A simulated disk that is low on space has one of these amounts free. With its default reserve, a
// store then counts as low, full or exhausted.
const (
	lowBytes       = 56 << 20
	fullBytes      = 32 << 20
	exhaustedBytes = 7 << 20
)

// GetDiskUsage implements vfs.FS. It reports ample free space unless the disk has a fault.
func (fs *FS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	u := vfs.DiskUsage{AvailBytes: capacityBytes, TotalBytes: capacityBytes}
	if fs.fault.OutOfSpace() {
		fs.fault.failedOps++
		u.AvailBytes = fs.fault.freeBytes
	}
	if fs.fault.Full {
		u.AvailBytes = 0
	}
	u.AvailBytes = cmp.Or(fs.freeBytes, u.AvailBytes)
	return u, nil
}

// Unwrap implements vfs.FS.
func (fs *FS) Unwrap() vfs.FS { return nil }

// Files yields the name and a copy of the content of each file, as a read would return it, in the order of
// the names. It triggers no fault.
func (fs *FS) Files(yield func(name string, content []byte) bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(fs.names)) {
		data := fs.names[name].data
		if !yield(name, data.read(0, data.size())) {
			return
		}
	}
}
