package engine

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	"ordeal/world"
)

// FailedError reports that the whole disk has failed, as opposed to individual blocks. An engine
// panics with it, because a node that cannot read or write its disk cannot continue. All previously
// acknowledged writes are on the disk.
type FailedError struct {
	// What is the failed operation, and Cause is the disk's error.
	What  string
	Cause error
}

var _ world.DiskFailure = (*FailedError)(nil)

// Failure kinds returned by [FailedError.DiskFailure].
const (
	DiskFull       = "disk full"
	DiskUnreadable = "disk unreadable"
	diskFailed     = "disk failed"
)

// Error implements error.
func (e *FailedError) Error() string {
	advice := ""
	if e.DiskFailure() == DiskFull {
		advice = " (free some space and restart; no acknowledged writes were lost)"
	}
	return fmt.Sprintf("engine: %s: %v%s", e.What, e.Cause, advice)
}

// Unwrap returns the disk's error.
func (e *FailedError) Unwrap() error { return e.Cause }

// DiskFailure implements world.DiskFailure.
func (e *FailedError) DiskFailure() string {
	switch {
	case errors.Is(e.Cause, syscall.ENOSPC):
		return DiskFull
	case errors.Is(e.Cause, syscall.EIO):
		return DiskUnreadable
	default:
		return diskFailed
	}
}

// diskTrouble is the current fault of a simulated disk. It is guarded by the file system's mutex.
type diskTrouble struct {
	world.DiskFault
	// dead makes everything fail permanently.
	dead bool
	// refused counts failed operations and reports of no free space.
	refused uint64
}

// InjectFault injects a fault; the zero value clears it. Full makes commits and Open fail. Low
// makes the disk report no free space. Unreadable fails reads of uncached table blocks and of Raft
// entries written by earlier incarnations. Fsync faults are handled by the simulator.
func (d *SimDisk) InjectFault(f world.DiskFault) {
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	d.fs.trouble.DiskFault = f
}

// FailPermanently makes all reads and writes fail with EIO. Only Wipe clears this fault;
// ClearFaults and InjectFault do not.
func (d *SimDisk) FailPermanently() {
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	d.fs.trouble = diskTrouble{dead: true}
}

// Refused returns the number of operations that have failed since the fault began.
func (d *SimDisk) Refused() uint64 {
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	return d.fs.trouble.refused
}

// ClearFaults clears all faults and returns the number of operations that have failed since the
// last call.
func (d *SimDisk) ClearFaults() (refused uint64) {
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	refused = d.fs.trouble.refused
	if d.fs.trouble.dead {
		return 0 // keep the count as evidence that the disk has failed
	}
	d.fs.trouble = diskTrouble{}
	return refused
}

// WithoutFaults calls f with all faults suspended. It is intended for observers.
func (d *SimDisk) WithoutFaults(f func()) {
	d.fs.mu.Lock()
	was := d.fs.trouble
	d.fs.trouble = diskTrouble{}
	d.fs.mu.Unlock()
	defer func() {
		d.fs.mu.Lock()
		defer d.fs.mu.Unlock()
		d.fs.trouble = was
	}()
	f()
}

// room returns ENOSPC if the disk is full, and EIO if it has failed permanently.
func (fs *crashFS) room() error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	why := syscall.ENOSPC
	switch {
	case fs.trouble.dead:
		why = syscall.EIO
	case !fs.trouble.Full:
		return nil
	}
	fs.trouble.refused++
	return why
}

// readable returns EIO if the file is unreadable. The caller must hold the mutex.
func (fs *crashFS) readable(name string) error {
	if !strings.HasSuffix(name, ".sst") {
		return nil // the log is readable at startup; see entriesReadable
	}
	return fs.refuse(name)
}

// entriesReadable returns EIO if old Raft entries are unreadable.
func (fs *crashFS) entriesReadable() error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.refuse("the log")
}

// refuse returns EIO if the disk is unreadable. The caller must hold the mutex.
func (fs *crashFS) refuse(name string) error {
	if !fs.trouble.Unreadable && !fs.trouble.dead {
		return nil
	}
	fs.trouble.refused++
	return &FailedError{What: "read of " + name, Cause: syscall.EIO}
}
