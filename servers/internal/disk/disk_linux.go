//go:build amd64 || arm64

package disk

import (
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"ordeal/internal/xslices"
	"ordeal/simproc"
	"ordeal/world"
)

// Disk is the disk of one node. It outlives the node's processes. It is safe for concurrent use.
type Disk struct {
	// dir is the absolute path of the data directory.
	dir string
	// realDir is the same path with symbolic links resolved, as /proc reports it.
	realDir string
	// tempDir is the path of the temporary directory next to realDir. It need not exist.
	tempDir string

	// mu guards the fields below and those of all supervisors. It is held while a call is decided,
	// so the undo log sees the calls of all processes in one order.
	mu sync.Mutex
	// undo holds what a power loss would revert. It carries over to the next process after a kill,
	// as the page cache does.
	undo undoLog
	// durableWrites holds the synchronous writes that the kernel may still be executing, by thread.
	// An entry lasts until the next intercepted call of its thread.
	durableWrites map[uint32]durableWrite
	// fault is the current fault. Its field Fails is cleared once the last sync has failed.
	fault world.DiskFault
	// slowness is the argument of SlowDown.
	slowness time.Duration
	// affectedCalls counts the calls that a fault has delayed or failed, until TakeAffectedCalls.
	affectedCalls uint64
	// trap is nil unless Await is waiting.
	trap *activeTrap
	// errorTrap is nil unless a call may fail because of SetErrorTrap.
	errorTrap *errorTrap
	// heldUntil is the end of the latest Trap.Hold.
	heldUntil time.Time
	// keepsPart is set from KeepPart until Settle.
	keepsPart bool
	// poweredOff is set from a power cut until Settle.
	poweredOff bool
	// changed is broadcast when the power state or the fault changes, or processes exit.
	changed sync.Cond
	// delayedSyncs is the number of syncs that the fault is delaying.
	delayedSyncs int
	// delayedSince is when that number last became nonzero.
	delayedSince time.Time
	// supervisors is the number of running supervisors.
	supervisors int
	// notes holds the distinct warnings for Notes, oldest first.
	notes []string
	// reportOutside is the argument of ReportOutside.
	reportOutside func(simproc.FileAccess)
	// hasLinkOutside is set once a file on the disk may have another name outside.
	hasLinkOutside bool
}

const (
	// settleTimeout is how long Settle waits for killed processes to exit.
	settleTimeout = 10 * time.Second
	// lossFilesMax bounds Loss.Files.
	lossFilesMax = 20
)

// New returns a disk for the files under dir, which must exist, and under dir+simproc.TempSuffix. The
// current contents are considered durable.
//
// A strict disk is like ext4 with the option noauto_da_alloc: a rename over another file, or a truncation to
// zero, can become durable before the file's unsynced content.
func New(dir string, strict bool) (*Disk, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	realDir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return nil, err
	}
	d := &Disk{
		dir:           dir,
		realDir:       realDir,
		tempDir:       realDir + simproc.TempSuffix,
		reportOutside: func(simproc.FileAccess) {},
		undo:          undoLog{files: map[inode]*file{}, untracked: map[inode]bool{}, strict: strict},
		durableWrites: map[uint32]durableWrite{},
	}
	d.undo.giveUp = d.untrackFile
	d.changed.L = &d.mu
	return d, nil
}

// Inject replaces the fault of the disk.
//
// The fault applies to current and later processes. A sync that is being delayed is reconsidered,
// so the zero fault releases it.
func (d *Disk) Inject(f world.DiskFault) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fault = f
	d.undo.refreshImages()
	d.changed.Broadcast()
}

// SlowDown delays each later sync by a world.TailDelay with the given limit, in addition to any fault.
func (d *Disk) SlowDown(limit time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.slowness = limit
}

// TakeAffectedCalls returns the number of system calls that faults have affected since it was last
// called.
func (d *Disk) TakeAffectedCalls() (calls uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	calls, d.affectedCalls = d.affectedCalls, 0
	return calls
}

// wait waits for a change, for at most limit. d.mu must be held; it is released while waiting.
func (d *Disk) wait(limit time.Duration) {
	timer := time.AfterFunc(limit, func() {
		d.mu.Lock() // so that the broadcast follows the start of Wait
		defer d.mu.Unlock()
		d.changed.Broadcast()
	})
	defer timer.Stop()
	d.changed.Wait()
}

// SyncsDelayedSince returns the time since which at least one sync has continuously been delayed by
// a fault, or the zero time if none is delayed now.
func (d *Disk) SyncsDelayedSince() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.delayedSyncs == 0 {
		return time.Time{}
	}
	return d.delayedSince
}

// CutPower makes all further changes and syncs block forever. The caller must then kill the
// processes and call Settle.
func (d *Disk) CutPower() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cutPower()
}

// cutPower is CutPower for a caller that holds d.mu.
func (d *Disk) cutPower() {
	d.poweredOff = true
	d.changed.Broadcast()
}

// KeepPart makes the next power loss lose less than it could. A random subset of the overwritten pages
// survives. A file that has grown since its last sync keeps its new content up to a random page boundary,
// which usually tears a record.
func (d *Disk) KeepPart() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.keepsPart = true
}

// Settle reverts the changes that were unsynced when the power was cut. All processes must have
// been killed. It does nothing if the power was not cut, because a process kill alone loses no
// data.
func (d *Disk) Settle() (Loss, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.poweredOff {
		return Loss{}, nil
	}
	if err := d.awaitExit(); err != nil {
		return Loss{}, err
	}
	d.spareFilesOutside()
	if d.keepsPart {
		d.keepsPart = false
		d.undo.writeBackPart()
	}
	l, err := d.undo.revert()
	l.Files = d.listFiles(l.Files)
	l.Unforgiven = d.listFiles(l.Unforgiven)
	d.poweredOff = false
	if err != nil {
		return l, fmt.Errorf("revert unsynced changes in %s: %w", d.dir, err)
	}
	return l, nil
}

// listFiles converts absolute paths to the form of Loss.Files.
func (d *Disk) listFiles(paths []string) []string {
	paths = xslices.SortedSet(xslices.Map(paths, d.relative))
	return paths[:min(len(paths), lossFilesMax)]
}

// awaitExit waits for the processes to exit. d.mu must be held; it is released while waiting.
func (d *Disk) awaitExit() error {
	end := time.Now().Add(settleTimeout)
	for d.supervisors > 0 {
		if time.Now().After(end) {
			return fmt.Errorf("disk %s is still in use: kill its processes first", d.dir)
		}
		d.wait(time.Until(end))
	}
	return nil
}

// Close makes the files durable and releases their descriptors. All processes must have been
// killed. The disk remains usable.
func (d *Disk) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.awaitExit(); err != nil {
		return err
	}
	d.undo.markAllDurable()
	return nil
}

// Notes returns the reasons for which a power loss could not undo some writes, or nil if it could undo all.
// They are distinct, and their paths are relative to the data directory. Notes may be called at any
// time, including after Close.
func (d *Disk) Notes() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.notes)
}
