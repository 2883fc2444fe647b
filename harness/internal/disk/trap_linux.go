//go:build amd64 || arm64

package disk

import (
	"context"
	"path/filepath"
	"strings"
)

// armed is a Trap that waits. call gets what has sprung it.
type armed struct {
	Trap
	call chan string
}

// Await returns when a process makes a call that the trap is for, with words such as "sync of data/wal". That call never
// returns: kill the processes, and call Settle. If ctx ends first, Await returns "".
func (d *Disk) Await(ctx context.Context, t Trap) (call string) {
	a := &armed{Trap: t, call: make(chan string, 1)}
	d.mu.Lock()
	d.trap = a
	d.mu.Unlock()
	select {
	case call = <-a.call:
		return call
	case <-ctx.Done():
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.trap == a {
		d.trap = nil
	}
	close(a.call)
	return <-a.call // the trap may have sprung meanwhile
}

// springs reports whether a sync of a path, or a rename to it, springs the trap. The disk is locked.
func (d *Disk) springs(rename bool, path string) bool {
	t := d.trap
	if t == nil || rename && !t.Renames || !rename && !t.Syncs || t.Name != nil && !t.Name.MatchString(filepath.Base(path)) {
		return false
	}
	call := "sync of "
	if rename {
		// ext4 may commit its journal at any moment. If it didn't now, the crash would equal one before the rename.
		call = "rename to "
		d.undo.journal()
	}
	if t.CutsPower {
		d.cutPower()
	}
	d.trap = nil
	t.call <- call + strings.TrimPrefix(path, d.real+"/")
	return true
}
