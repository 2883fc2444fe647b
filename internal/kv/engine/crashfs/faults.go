package crashfs

import (
	"math/rand/v2"
	"os"
	"syscall"

	"ordeal/internal/kv/engine"
	"ordeal/internal/xrand"
	"ordeal/world"
)

// Timing is the position of a crash relative to a file operation.
type Timing string

// The timings of a crash.
const (
	BeforeOp Timing = "before"
	// DuringOp applies only to a write, of which a prefix has reached the page cache.
	DuringOp Timing = "during"
	AfterOp  Timing = "after"
)

// CrashPicker chooses the file operation at which a disk crashes. Its methods are called with the
// mutex of the file system held.
type CrashPicker interface {
	// Visit offers a point for the crash. capture returns the files at that point.
	Visit(kind engine.FileKind, op engine.FileOp, timing Timing, capture func() *Image)
	// TearAt returns the number of bytes after which a crash interrupts a write of n bytes.
	TearAt(n int) int
}

// ErrorPicker chooses single file operations that fail. Its methods are called with the mutex of
// the file system held.
type ErrorPicker interface {
	// Fail returns the error with which an operation on the named file fails, or nil.
	Fail(op engine.FileOp, kind engine.FileKind, name string) error
	// WrittenBeforeFailure returns how many of its n bytes a failed write has stored.
	WrittenBeforeFailure(n int) int
}

// SetCrashPicker sets the picker of crashes, which may be nil.
func (fs *FS) SetCrashPicker(p CrashPicker) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.crashPicker = p
}

// SetErrorPicker sets the picker of errors, which may be nil.
func (fs *FS) SetErrorPicker(p ErrorPicker) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.errorPicker = p
}

// ErrorPicker returns the picker of errors, or nil.
func (fs *FS) ErrorPicker() ErrorPicker {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.errorPicker
}

// visit offers a crash point to the picker, if there is one. The caller must hold the mutex.
func (fs *FS) visit(kind engine.FileKind, op engine.FileOp, timing Timing) {
	if fs.crashPicker != nil {
		fs.crashPicker.Visit(kind, op, timing, fs.capture)
	}
}

// pickError returns the picker's error for an operation, or nil. The caller must hold the mutex.
func (fs *FS) pickError(op engine.FileOp, kind engine.FileKind, name string) error {
	if fs.errorPicker == nil {
		return nil
	}
	return fs.errorPicker.Fail(op, kind, name)
}

// FailSyncs sets whether all syncs fail.
//
// A failed sync can lose data silently. Linux marks the pages that it could not write as clean:
// reads still return them, and the next sync succeeds without writing them. The loss becomes
// visible only after a power failure. The PostgreSQL community calls this "fsyncgate".
func (fs *FS) FailSyncs(fail bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.syncsFail = fail
}

// FlipBit inverts the given bit (0 to 7) of the byte at offset at.
func (fs *FS) FlipBit(name string, at int, bit uint) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.names[name].data[at/chunkBytes][at%chunkBytes] ^= 1 << bit
}

// diskFault is the current fault of a simulated disk. It is guarded by the file system's mutex.
type diskFault struct {
	world.DiskFault
	// permanent makes all reads and writes fail.
	permanent bool
	// acceptsCommits is set while a full disk has not yet cut a write of the log short.
	acceptsCommits bool
	// freeBytes is the free space that a disk reports while it is low on space.
	freeBytes uint64
	// failedOps counts failed operations and reports of no free space.
	failedOps uint64
}

// InjectFault injects a fault; the zero value clears it. Fsync faults are handled by the simulator.
//
//   - Full makes everything fail that needs a new file. Commits fail either at once or, as rng
//     decides, after a write of the log has filled the last page of its file.
//   - Low makes the disk report little space. rng decides how little.
//   - Unreadable fails reads of uncached table blocks and of Raft entries written by earlier
//     incarnations.
//   - NoDescriptors makes everything fail that opens or creates a file.
func (fs *FS) InjectFault(f world.DiskFault, rng *rand.Rand) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.fault.DiskFault = f
	fs.fault.acceptsCommits = f.Full && rng != nil && xrand.OneIn(rng, 2)
	fs.fault.freeBytes = lowBytes
	if f.Low && rng != nil {
		fs.fault.freeBytes = xrand.Pick[uint64](rng, lowBytes, fullBytes, exhaustedBytes)
	}
}

// SetFreeBytes makes the disk report the given free space, regardless of its content. Zero restores
// the default.
func (fs *FS) SetFreeBytes(n uint64) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.freeBytes = n
}

// FailPermanently makes all reads and writes fail with EIO. Nothing clears this fault.
func (fs *FS) FailPermanently() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.fault = diskFault{permanent: true}
}

// HasFailingFault reports whether a fault of InjectFault or FailPermanently can make operations
// fail.
func (fs *FS) HasFailingFault() bool {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.fault.permanent || fs.fault.CausesErrors()
}

// FailedOps returns the number of operations that have failed since the fault began.
func (fs *FS) FailedOps() uint64 {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.fault.failedOps
}

// ClearFaults clears all faults and returns the number of operations that have failed since the
// last call.
func (fs *FS) ClearFaults() (failedOps uint64) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if fs.fault.permanent {
		return 0 // keep the count as evidence that the disk has failed
	}
	failedOps = fs.fault.failedOps
	fs.fault = diskFault{}
	return failedOps
}

// SuspendFaults suspends the fault and the picker of errors until resume is called.
func (fs *FS) SuspendFaults() (resume func()) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fault, picker := fs.fault, fs.errorPicker
	fs.fault, fs.errorPicker = diskFault{}, nil
	return func() {
		fs.mu.Lock()
		defer fs.mu.Unlock()
		fs.fault, fs.errorPicker = fault, picker
	}
}

// Check returns the error with which the fault refuses an access, or nil.
func (fs *FS) Check(a engine.Access) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	switch {
	case a == engine.OldEntryAccess:
		return fs.readError("the log")
	case fs.fault.permanent:
		return fs.fault.fail(syscall.EIO)
	case fs.fault.Full && (a == engine.NewFileAccess || !fs.fault.acceptsCommits):
		return fs.fault.fail(syscall.ENOSPC)
	case fs.fault.NoDescriptors && a == engine.NewFileAccess:
		return fs.fault.fail(syscall.EMFILE)
	}
	return nil
}

// fail counts a failed operation, and returns its error.
func (f *diskFault) fail(errno syscall.Errno) error {
	f.failedOps++
	return errno
}

// RefusesNewFiles reports whether Check would refuse new files, without counting a failure.
func (fs *FS) RefusesNewFiles() bool {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.fault.Full || fs.fault.permanent || fs.fault.NoDescriptors
}

// MayFailLogWrites reports whether the fault can make a write of the log fail.
func (fs *FS) MayFailLogWrites() bool {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.fault.Full || fs.fault.NoDescriptors
}

// checkDescriptors returns EMFILE if no file can be opened. The caller must hold the mutex.
func (fs *FS) checkDescriptors(path string) error {
	if !fs.fault.NoDescriptors {
		return nil
	}
	return &os.PathError{Op: "open", Path: path, Err: fs.fault.fail(syscall.EMFILE)}
}

// bytesThatFit returns how many of n bytes can be written to f at offset off. A full disk has no
// space beyond the last page of a log's file. The caller must hold the mutex.
func (fs *FS) bytesThatFit(f *file, off, n int) int {
	allocated := (f.inode.data.size() + pageBytes - 1) / pageBytes * pageBytes
	isLog := f.kind == engine.SegmentFile || f.kind == engine.MarkFile
	if !fs.fault.Full || !isLog || off+n <= allocated {
		return n
	}
	fs.fault.failedOps++
	fs.fault.acceptsCommits = false
	return max(0, allocated-off)
}

// checkReadable returns EIO if the file is unreadable. The caller must hold the mutex.
func (fs *FS) checkReadable(kind engine.FileKind, name string) error {
	if kind != engine.TableFile {
		return nil // the log stays readable during recovery; later reads are checked separately
	}
	return fs.readError(name)
}

// readError returns EIO if the disk is unreadable. The caller must hold the mutex.
func (fs *FS) readError(name string) error {
	if !fs.fault.Unreadable && !fs.fault.permanent {
		return nil
	}
	fs.fault.failedOps++
	return &engine.FailedError{Op: "read of " + name, Cause: syscall.EIO}
}
