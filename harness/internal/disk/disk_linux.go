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
	// dir is the folder with the data as it was named, and real the same without symbolic links.
	dir, real string

	mu      sync.Mutex
	undo    undo
	fault   world.DiskFault
	touched uint64
	trap    *armed
	// off says that the power is cut. changed is closed, and made anew, when this or the trouble changes.
	off     bool
	changed chan struct{}
	// held is how many syncs take longer because of the trouble, heldSince since when there has been one at any time.
	held      int
	heldSince time.Time
	watches   map[*watch]struct{}
	counts    Counts
	notes     []string
}

const (
	// settleMax is how long Settle waits for killed processes to end.
	settleMax = 10 * time.Second
	notesMax  = 20
)

// New returns the disk for the files below a folder that exists. What is in it is durable.
func New(dir string) (*Disk, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	real, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return nil, err
	}
	return &Disk{dir: dir, real: real, changed: make(chan struct{}), watches: map[*watch]struct{}{}}, nil
}

// Inject replaces the fault of the disk.
func (d *Disk) Inject(f world.DiskFault) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fault = f
	d.wake()
}

// Heal ends all trouble, and returns how many calls of the processes were touched by it since the last Heal.
func (d *Disk) Heal() (touched uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	touched, d.touched = d.touched, 0
	d.fault = world.DiskFault{}
	d.wake()
	return touched
}

func (d *Disk) wake() {
	close(d.changed)
	d.changed = make(chan struct{})
}

// Holds says since when the processes have been waiting for syncs that the disk's trouble makes slow, without a moment in
// which there was none. The time is zero if there is none now.
func (d *Disk) Holds() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.held == 0 {
		return time.Time{}
	}
	return d.heldSince
}

// CutPower lets no change and no sync through any more: whoever asks for one gets no answer. Then kill the processes,
// and call Settle.
func (d *Disk) CutPower() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cutPower()
}

func (d *Disk) cutPower() {
	d.off = true
	d.wake()
}

// Settle puts back what was not synced when the power was cut. All processes must have been killed. If the power was
// not cut it does nothing: who is only killed loses nothing.
func (d *Disk) Settle() (Loss, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.off {
		return Loss{}, nil
	}
	if err := d.quiet(); err != nil {
		return Loss{}, err
	}
	l, err := d.undo.lose()
	d.off = false
	if err != nil {
		return l, fmt.Errorf("put back what was not synced below %s: %w", d.dir, err)
	}
	return l, nil
}

// quiet waits until the processes have ended. The disk is locked before and after.
func (d *Disk) quiet() error {
	enough := time.After(settleMax)
	for len(d.watches) > 0 {
		for w := range d.watches {
			d.mu.Unlock()
			select {
			case <-w.ended:
				d.mu.Lock()
			case <-enough:
				d.mu.Lock()
				return fmt.Errorf("processes still use the disk of %s: kill all of them first", d.dir)
			}
			break
		}
	}
	return nil
}

// Wipe empties the disk, as if it were a new one. All processes must have been killed.
func (d *Disk) Wipe() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.quiet(); err != nil {
		return err
	}
	d.undo.forget()
	entries, err := os.ReadDir(d.real)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := os.RemoveAll(filepath.Join(d.real, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// Close lets go of the files. They stay as they are. All processes must have been killed.
func (d *Disk) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.quiet(); err != nil {
		return err
	}
	d.undo.forget()
	return nil
}

// Counts returns what the disk has seen.
func (d *Disk) Counts() Counts {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.counts
}

// Notes returns what this disk could not do, such as losing what was written through memory.
func (d *Disk) Notes() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return append([]string(nil), d.notes...)
}
