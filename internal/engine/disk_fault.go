package engine

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"ordeal/internal/xrand"
	"ordeal/world"
)

// FailedError reports that the whole disk has failed, as opposed to individual blocks. An engine
// panics with it, because a node that cannot read or write its disk cannot continue. All previously
// acknowledged writes are on the disk.
type FailedError struct {
	// Op describes the failed operation, such as "commit 17".
	Op string
	// Cause is the disk's error, such as syscall.ENOSPC.
	Cause error
}

var _ world.DiskFailure = (*FailedError)(nil)

// Failure kinds returned by [FailedError.DiskFailure].
const (
	DiskFull       = "disk full"
	DiskUnreadable = "disk unreadable"
	DiskExhausted  = "out of file descriptors"
	diskFailed     = "disk failed"
)

// panicIfFailed panics with a *FailedError for the described operation unless err is nil.
func panicIfFailed(err error, format string, args ...any) {
	if err != nil {
		panic(&FailedError{Op: fmt.Sprintf(format, args...), Cause: err})
	}
}

// Error implements error.
func (e *FailedError) Error() string {
	advice := ""
	switch {
	case errors.Is(e.Cause, syscall.ENOSPC):
		advice = " (free some space and restart; no acknowledged writes were lost)"
	case errors.Is(e.Cause, syscall.EIO):
		advice = " (check the disk and restart; if the error recurs, replace the node)"
	}
	return fmt.Sprintf("engine: %s: %v%s", e.Op, e.Cause, advice)
}

// Unwrap returns the disk's error.
func (e *FailedError) Unwrap() error { return e.Cause }

// DiskFailure implements world.DiskFailure.
func (e *FailedError) DiskFailure() string {
	if injected, ok := errors.AsType[injectedError](e.Cause); ok {
		return FileError + injected.describe()
	}
	switch {
	case errors.Is(e.Cause, syscall.ENOSPC):
		return DiskFull
	case errors.Is(e.Cause, syscall.EIO):
		return DiskUnreadable
	case errors.Is(e.Cause, syscall.EMFILE):
		return DiskExhausted
	default:
		return diskFailed
	}
}

// diskFault is the current fault of a simulated disk. It is guarded by the file system's mutex.
type diskFault struct {
	world.DiskFault
	// permanent makes all reads and writes fail until the disk is wiped.
	permanent bool
	// acceptsCommits is set while a full disk has not yet cut a write of the log short.
	acceptsCommits bool
	// failedOps counts failed operations and reports of no free space.
	failedOps uint64
}

// InjectFault injects a fault; the zero value clears it. Fsync faults are handled by the simulator.
//
//   - Full makes everything fail that needs a new file. Commits fail either at once or, as Rand
//     decides, after a write of the log has filled the last page of its file.
//   - Low makes the disk report little space.
//   - Unreadable fails reads of uncached table blocks and of Raft entries written by earlier
//     incarnations.
//   - NoDescriptors makes everything fail that opens or creates a file.
func (d *SimDisk) InjectFault(f world.DiskFault) {
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	d.fs.fault.DiskFault = f
	d.fs.fault.acceptsCommits = f.Full && d.Rand != nil && xrand.OneIn(d.Rand, 2)
}

// SetFreeBytes makes the disk report the given free space, regardless of its content. Zero restores
// the default.
func (d *SimDisk) SetFreeBytes(n uint64) {
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	d.fs.freeBytes = n
}

// FailPermanently makes all reads and writes fail with EIO. Only Wipe clears this fault;
// ClearFaults and InjectFault do not.
func (d *SimDisk) FailPermanently() {
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	d.fs.fault = diskFault{permanent: true}
}

// HasFailingFault reports whether a fault of InjectFault or FailPermanently can make operations
// fail.
func (d *SimDisk) HasFailingFault() bool {
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	return d.fs.fault.permanent || d.fs.fault.CausesErrors()
}

// FailedOps returns the number of operations that have failed since the fault began.
func (d *SimDisk) FailedOps() uint64 {
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	return d.fs.fault.failedOps
}

// ClearFaults clears all faults and returns the number of operations that have failed since the
// last call.
func (d *SimDisk) ClearFaults() (failedOps uint64) {
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	if d.fs.fault.permanent {
		return 0 // keep the count as evidence that the disk has failed
	}
	failedOps = d.fs.fault.failedOps
	d.fs.fault = diskFault{}
	return failedOps
}

// WithoutFaults calls f with all faults, crashes and errors suspended. It is intended for
// observers.
func (d *SimDisk) WithoutFaults(f func()) {
	d.fs.mu.Lock()
	saved := d.fs.fault
	picker := d.fs.errorPicker
	d.fs.fault = diskFault{}
	d.fs.errorPicker = nil
	d.fs.mu.Unlock()
	crashes, errs := d.crashes, d.errors
	d.crashes, d.errors = nil, nil
	defer func() {
		d.crashes, d.errors = crashes, errs
		d.fs.mu.Lock()
		defer d.fs.mu.Unlock()
		d.fs.fault = saved
		d.fs.errorPicker = picker
	}()
	f()
}

// checkWritable returns the error with which a commit fails: ENOSPC if the disk is full, and EIO if it
// has failed permanently.
func (fs *crashFS) checkWritable() error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	switch {
	case fs.fault.permanent:
		return fs.fault.fail(syscall.EIO)
	case fs.fault.Full && !fs.fault.acceptsCommits:
		return fs.fault.fail(syscall.ENOSPC)
	}
	return nil
}

// checkNewFiles returns the error with which work that needs new files fails. Such work must not be
// passed to Pebble, which would retry it forever.
func (fs *crashFS) checkNewFiles() error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	switch {
	case fs.fault.permanent:
		return fs.fault.fail(syscall.EIO)
	case fs.fault.Full:
		return fs.fault.fail(syscall.ENOSPC)
	case fs.fault.NoDescriptors:
		return fs.fault.fail(syscall.EMFILE)
	}
	return nil
}

// fail counts a failed operation, and returns its error.
func (f *diskFault) fail(errno syscall.Errno) error {
	f.failedOps++
	return errno
}

// refusesNewFiles reports whether checkNewFiles would fail, without counting a failed operation.
func (fs *crashFS) refusesNewFiles() bool {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.fault.Full || fs.fault.permanent || fs.fault.NoDescriptors
}

// mayFailLogWrites reports whether the fault can make a write of the log fail.
func (fs *crashFS) mayFailLogWrites() bool {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.fault.Full || fs.fault.NoDescriptors
}

// checkDescriptors returns EMFILE if no file can be opened. The caller must hold the mutex.
func (fs *crashFS) checkDescriptors(path string) error {
	if !fs.fault.NoDescriptors {
		return nil
	}
	return &os.PathError{Op: "open", Path: path, Err: fs.fault.fail(syscall.EMFILE)}
}

// bytesThatFit returns how many of n bytes can be written to f at offset off. A full disk has no
// space beyond the last page of a log's file. The caller must hold the mutex.
func (fs *crashFS) bytesThatFit(f *file, off, n int) int {
	allocated := (f.inode.data.size() + pageBytes - 1) / pageBytes * pageBytes
	isLog := f.kind == segmentFile || f.kind == markFile
	if !fs.fault.Full || !isLog || off+n <= allocated {
		return n
	}
	fs.fault.failedOps++
	fs.fault.acceptsCommits = false
	return max(0, allocated-off)
}

// checkReadable returns EIO if the file is unreadable. The caller must hold the mutex.
func (fs *crashFS) checkReadable(name string) error {
	if !strings.HasSuffix(name, tableSuffix) {
		return nil // the log stays readable during recovery; later reads are checked separately
	}
	return fs.readError(name)
}

// checkEntriesReadable returns EIO if old Raft entries are unreadable.
func (fs *crashFS) checkEntriesReadable() error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.readError("the log")
}

// readError returns EIO if the disk is unreadable. The caller must hold the mutex.
func (fs *crashFS) readError(name string) error {
	if !fs.fault.Unreadable && !fs.fault.permanent {
		return nil
	}
	fs.fault.failedOps++
	return &FailedError{Op: "read of " + name, Cause: syscall.EIO}
}
