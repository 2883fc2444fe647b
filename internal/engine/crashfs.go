package engine

import (
	"errors"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"sync" //tidy:sync Pebble calls its file system from its own goroutines

	"github.com/cockroachdb/pebble/v2/vfs"
)

// crashFS is an in-memory file system that simulates power loss. It has a single directory, which
// is all that Pebble needs.
//
// A crash preserves only the state that POSIX guarantees: the synced bytes of each file, under the
// names that the directory had when it was last synced. Pebble only appends to files. The engine's
// log also overwrites existing bytes, but only with writes that all become durable. The durable
// part of a file is therefore always a prefix, and a sync only has to record its length.
type crashFS struct {
	// FS is nil. It stands for the methods that only the checkpoints and the WAL of Pebble call,
	// neither of which the engine uses.
	vfs.FS
	// mu guards the fields below and all inodes. Pebble's goroutines use the file system too.
	mu sync.Mutex
	// names holds the current directory entries.
	names map[string]*inode
	// durable holds the entries that survive a crash. The two maps share their inodes.
	durable map[string]*inode
	// unlinked holds the inodes that Remove has taken a name from since the directory was synced.
	unlinked []*inode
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

// inode is the content of a file. It is guarded by the mutex of its file system.
type inode struct {
	data chunks
	// synced is the length of the prefix of data that survives a crash.
	synced int
	// lostPages are the pages that are visible to reads but never reached the disk.
	lostPages []page
	// handles counts the open files of the inode.
	handles int
}

// simDir is the path of the only directory.
const simDir = "/disk"

func newCrashFS() *crashFS {
	return &crashFS{names: map[string]*inode{}, durable: map[string]*inode{}}
}

// freeze simulates power loss.
func (fs *crashFS) freeze() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.frozen = true
}

// thaw ends the power loss and resets the directory to its durable state.
func (fs *crashFS) thaw() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.names = make(map[string]*inode, len(fs.durable))
	//tidy:maporder only fills another map
	for name, n := range fs.durable {
		n.data.truncate(n.synced)
		n.revertLostPages()
		fs.names[name] = n
	}
	fs.unlinked = nil
	fs.frozen = false
	fs.locked = false
}

// syncDir makes the current directory entries durable. Pebble syncs the directory after creating
// files but not after removing them, so without this a disk that crashes often would accumulate
// obsolete files.
func (fs *crashFS) syncDir() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if fs.frozen {
		return
	}
	fs.durable = maps.Clone(fs.names)
	for _, n := range fs.unlinked {
		if n.handles == 0 && !fs.hasName(n) {
			n.data.release() // not even a crash can bring the file back
		}
	}
	fs.unlinked = nil
}

// hasName reports whether a current directory entry refers to n. The caller must hold the mutex.
func (fs *crashFS) hasName(n *inode) bool {
	//tidy:maporder the result does not depend on the order
	for _, named := range fs.names {
		if named == n {
			return true
		}
	}
	return false
}

// openInode returns an open file of n. The caller must hold the mutex.
func (fs *crashFS) openInode(name string, n *inode) *file {
	n.handles++
	return &file{fs: fs, name: name, inode: n}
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
	n := &inode{}
	name, err := fs.linkInode(op, p, n)
	if err != nil {
		return nil, err
	}
	return fs.openInode(name, n), nil
}

// linkInode links n into the directory, unless the file system is frozen, and returns the base name
// of path p. The caller must hold the mutex.
func (fs *crashFS) linkInode(op, p string, n *inode) (string, error) {
	name, inside := baseName(p)
	if !inside {
		return "", notExistError(op, p)
	}
	if !fs.frozen {
		fs.names[name] = n
	}
	return name, nil
}

// Open implements vfs.FS.
func (fs *crashFS) Open(p string, opts ...vfs.OpenOption) (vfs.File, error) {
	fs.mu.Lock()
	n, name, err := fs.lookup("open", p)
	if err != nil {
		fs.mu.Unlock()
		return nil, err
	}
	f := fs.openInode(name, n)
	fs.mu.Unlock()
	for _, o := range opts {
		o.Apply(f)
	}
	return f, nil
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

// OpenReadWrite implements vfs.FS. Only the engine's log uses it; Pebble does not in this
// configuration.
func (fs *crashFS) OpenReadWrite(p string, _ vfs.DiskWriteCategory, _ ...vfs.OpenOption) (vfs.File, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if n, name, err := fs.lookup("open for writing", p); err == nil {
		return fs.openInode(name, n), nil
	}
	return fs.createInode("open for writing", p)
}

// OpenDir implements vfs.FS.
func (fs *crashFS) OpenDir(p string) (vfs.File, error) {
	return &dir{fs: fs, path: path.Clean(p)}, nil
}

// Remove implements vfs.FS.
func (fs *crashFS) Remove(p string) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, name, err := fs.lookup("remove", p)
	if err == nil && !fs.frozen {
		delete(fs.names, name)
		fs.unlinked = append(fs.unlinked, n)
	}
	return err
}

// Rename implements vfs.FS.
func (fs *crashFS) Rename(oldPath, newPath string) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, name, err := fs.lookup("rename", oldPath)
	if err != nil {
		return err
	}
	if !fs.frozen {
		delete(fs.names, name)
	}
	_, err = fs.linkInode("rename", newPath, n)
	return err
}

// Link implements vfs.FS.
func (fs *crashFS) Link(oldPath, newPath string) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, _, err := fs.lookup("link", oldPath)
	if err != nil {
		return err
	}
	_, err = fs.linkInode("link", newPath, n)
	return err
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
