package engine

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	"ordeal/world"
)

// FailedError says that the disk has failed as a whole, not only some blocks. An engine panics with it, since a node
// that can't read or write its disk can't go on. Everything acknowledged before is on the disk.
type FailedError struct {
	// What was being done, and the disk's error.
	What  string
	Cause error
}

var _ world.DiskFailure = (*FailedError)(nil)

// The kinds of failures that have a name.
const (
	DiskFull       = "disk full"
	DiskUnreadable = "disk unreadable"
	diskFailed     = "disk failed"
)

// Error implements error.
func (e *FailedError) Error() string {
	advice := ""
	if e.DiskFailure() == DiskFull {
		advice = " (make room and start again: all that was acknowledged is there)"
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

// diskTrouble is the current fault of a simulated disk. It is guarded by the mutex of the file system.
type diskTrouble struct {
	world.DiskFault
	// dead makes everything fail permanently.
	dead bool
	// refused counts the operations that failed, and the reports of no free space.
	refused uint64
}

// InjectFault injects a fault; the zero value ends it. Full makes commits and opening fail. Low
// makes the disk report no free space. Unreadable fails reads of tables, except for cached blocks,
// and reads of the Raft entries of earlier incarnations. Faults of fsyncs are up to the simulator.
func (d *SimDisk) InjectFault(f world.DiskFault) {
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	d.fs.trouble.DiskFault = f
}

// FailPermanently makes all reads and writes fail with EIO, for good: only Wipe ends that, not Heal or Hurt.
func (d *SimDisk) FailPermanently() {
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	d.fs.trouble = diskTrouble{dead: true}
}

// Refused returns how many operations have failed since the fault began.
func (d *SimDisk) Refused() uint64 {
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	return d.fs.trouble.refused
}

// ClearFaults ends all faults and returns how many operations have failed since the last call.
func (d *SimDisk) ClearFaults() (refused uint64) {
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	refused = d.fs.trouble.refused
	if d.fs.trouble.dead {
		return 0 // the count is kept as evidence that the disk is dead
	}
	d.fs.trouble = diskTrouble{}
	return refused
}

// WithoutFaults calls f while all faults are suspended. It is for observers.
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

// room returns ENOSPC if the disk is full, and EIO if it is dead.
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

// readable returns EIO if the file can't be read. The caller holds the mutex.
func (fs *crashFS) readable(name string) error {
	if !strings.HasSuffix(name, ".sst") {
		return nil // the log can be read when a life begins; see entriesReadable
	}
	return fs.refuse(name)
}

// entriesReadable returns EIO if old Raft entries can't be read.
func (fs *crashFS) entriesReadable() error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.refuse("the log")
}

// refuse returns EIO if the disk can't be read. The caller holds the mutex.
func (fs *crashFS) refuse(name string) error {
	if !fs.trouble.Unreadable && !fs.trouble.dead {
		return nil
	}
	fs.trouble.refused++
	return &FailedError{What: "read of " + name, Cause: syscall.EIO}
}
