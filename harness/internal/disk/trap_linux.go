//go:build amd64 || arm64

package disk

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"strings"
)

// activeTrap is an active Trap. call receives a description of the call that triggers it.
type activeTrap struct {
	Trap
	call chan string
}

// Await blocks until a process makes a call that matches the trap, and returns a description such
// as "sync of data/wal". That call never returns, so the caller must kill the processes and call
// Settle. If ctx ends first, Await returns "".
//
// A disk has one trap, so a concurrent call replaces the earlier one, which then waits for its ctx.
func (d *Disk) Await(ctx context.Context, t Trap) (call string) {
	a := &activeTrap{Trap: t, call: make(chan string, 1)}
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
	return <-a.call // the trap may have triggered meanwhile
}

// trapCall is a kind of call that can trigger a trap. Its text precedes the path in descriptions.
type trapCall string

const (
	trapSync     trapCall = "sync of"
	trapRename   trapCall = "rename to"
	trapCreation trapCall = "creation of"
)

// matches reports whether the trap selects a call on path, regardless of its odds.
func (t Trap) matches(call trapCall, path string) bool {
	selected := (call == trapSync && t.Syncs) ||
		(call == trapRename && t.Renames) ||
		(call == trapCreation && t.Creations)
	return selected && (t.Name == nil || t.Name.MatchString(filepath.Base(path)))
}

// fireTrap fires the trap if it matches a call on path, and reports whether it fired. d.mu must be
// held.
func (d *Disk) fireTrap(call trapCall, path string) bool {
	t := d.trap
	if t == nil || !t.matches(call, path) {
		return false
	}
	if t.Odds > 1 && rand.Uint64N(t.Odds) > 0 {
		return false
	}
	if call != trapSync {
		// ext4 may commit its journal at any time. Without a commit here, the crash would be
		// equivalent to one before the call.
		d.undo.commitJournal()
	}
	if t.CutsPower {
		d.cutPower()
	}
	d.trap = nil
	t.call <- string(call) + " " + strings.TrimPrefix(path, d.realDir+"/")
	return true
}
