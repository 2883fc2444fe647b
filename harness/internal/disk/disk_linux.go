//go:build amd64 || arm64

package disk

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"ordeal/world"
)

// Disk is the disk of one node. It outlives the node's processes. It is safe for concurrent use.
type Disk struct {
	// dir is the data directory as given, and real is the same path with symbolic links resolved.
	dir, realDir string

	mu            sync.Mutex
	undo          undoLog
	fault         world.DiskFault
	affectedCalls uint64
	trap          *activeTrap
	// poweredOff is set while the power is cut. changed is closed and replaced when the power state or the
	// fault changes.
	poweredOff bool
	changed    chan struct{}
	// delayedSyncs is the number of syncs that the fault is delaying. delayedSince is when that number last
	// became nonzero.
	delayedSyncs int
	delayedSince time.Time
	supervisors  map[*supervisor]struct{}
	counts       Counts
	notes        []string
}

const (
	// settleTimeout is how long Settle waits for killed processes to exit.
	settleTimeout = 10 * time.Second
	notesMax      = 20
)

// New returns a disk for the files under dir, which must exist. The current contents are considered
// durable.
func New(dir string) (*Disk, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	real, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return nil, err
	}
	return &Disk{dir: dir, realDir: real, changed: make(chan struct{}), supervisors: map[*supervisor]struct{}{}}, nil
}

// Inject replaces the fault of the disk.
func (d *Disk) Inject(f world.DiskFault) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fault = f
	d.wake()
}

// Heal clears the fault and returns the number of system calls that faults affected since the last
// Heal.
func (d *Disk) Heal() (touched uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	touched, d.affectedCalls = d.affectedCalls, 0
	d.fault = world.DiskFault{}
	d.wake()
	return touched
}

func (d *Disk) wake() {
	close(d.changed)
	d.changed = make(chan struct{})
}

// Holds returns the time since which at least one sync has continuously been delayed by a fault, or
// the zero time if none is delayed now.
func (d *Disk) Holds() time.Time {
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

func (d *Disk) cutPower() {
	d.poweredOff = true
	d.wake()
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
	l, err := d.undo.revert()
	d.poweredOff = false
	if err != nil {
		return l, fmt.Errorf("revert unsynced changes in %s: %w", d.dir, err)
	}
	return l, nil
}

// awaitExit waits for the processes to exit. d.mu must be held; it is released while waiting.
func (d *Disk) awaitExit() error {
	timeout := time.After(settleTimeout)
	for len(d.supervisors) > 0 {
		for w := range d.supervisors {
			d.mu.Unlock()
			select {
			case <-w.done:
				d.mu.Lock()
			case <-timeout:
				d.mu.Lock()
				return fmt.Errorf("disk %s is still in use: kill its processes first", d.dir)
			}
			break
		}
	}
	return nil
}

// Wipe removes all files from the disk. All processes must have been killed.
func (d *Disk) Wipe() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.awaitExit(); err != nil {
		return err
	}
	d.undo.markAllDurable()
	entries, err := os.ReadDir(d.realDir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := os.RemoveAll(filepath.Join(d.realDir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// Close releases the disk's descriptors and leaves the files unchanged. All processes must have
// been killed.
func (d *Disk) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.awaitExit(); err != nil {
		return err
	}
	d.undo.markAllDurable()
	return nil
}

// Counts returns the disk's statistics.
func (d *Disk) Counts() Counts {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.counts
}

// Notes returns warnings about behavior that the disk could not model, such as writes through mmap.
func (d *Disk) Notes() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return append([]string(nil), d.notes...)
}
