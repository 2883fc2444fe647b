//go:build amd64 || arm64

package disk

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// activeTrap is a Trap that has been set.
type activeTrap struct {
	Trap
	// triggered receives a description of the call that triggers the trap.
	triggered chan string
	// warmUpEnd is the end of Trap.WarmUp, and busy holds the paths that were learned until then.
	warmUpEnd time.Time
	busy      map[string]bool
}

// activate returns a trap whose warm-up begins now.
func activate(t Trap) *activeTrap {
	return &activeTrap{
		Trap:      t,
		triggered: make(chan string, 1),
		warmUpEnd: time.Now().Add(t.WarmUp),
		busy:      map[string]bool{},
	}
}

// isRoutine reports whether a call writes or syncs a busy file. It learns those files during the warm-up.
func (t *activeTrap) isRoutine(call trapCall, path string) bool {
	if call != trapWrite && call != trapSync {
		return false
	}
	if time.Now().Before(t.warmUpEnd) {
		t.busy[path] = true
	}
	return t.busy[path]
}

// Await blocks until a process makes a call that matches the trap, and returns a description such
// as "before the sync of data/wal". Unless the trap has a Hold, that call never returns, so the caller
// must kill the processes and call Settle. If ctx ends first, Await returns "".
//
// A disk has one trap, so a concurrent call replaces the earlier one, which then waits for its ctx.
func (d *Disk) Await(ctx context.Context, t Trap) (call string) {
	a := activate(t)
	d.mu.Lock()
	d.trap = a
	d.mu.Unlock()
	select {
	case call = <-a.triggered:
		return call
	case <-ctx.Done():
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.trap == a {
		d.trap = nil
	}
	close(a.triggered)
	return <-a.triggered // the trap may have triggered meanwhile
}

// trapCall is a kind of call that can trigger a trap. Its text precedes the path in descriptions.
type trapCall string

const (
	trapSync       trapCall = "sync of"
	trapRename     trapCall = "rename to"
	trapCreation   trapCall = "creation of"
	trapOpening    trapCall = "opening of"
	trapRead       trapCall = "read of"
	trapRemoval    trapCall = "removal of"
	trapTruncation trapCall = "truncation of"
	trapWrite      trapCall = "write to"
)

// trapSide is the moment at which a call triggers a trap. Its text begins descriptions.
type trapSide string

const (
	beforeCall trapSide = "before the"
	afterCall  trapSide = "after the"
	atCall     trapSide = "at the" // the call fails
)

// One in writeOdds writes may trigger a trap.
const writeOdds = 8

// selects reports whether a call may trigger the trap, regardless of its path and the trap's odds. It
// makes random choices.
func (t Trap) selects(side trapSide, call trapCall) bool {
	// A call with two sides is equally likely to trigger at either.
	atThisSide := side != beforeCall || rand.IntN(2) == 0
	switch call {
	case trapSync:
		return t.Syncs
	case trapRename:
		return t.Renames && atThisSide
	case trapCreation:
		return t.Creations && atThisSide
	case trapOpening:
		return t.Openings
	case trapRead:
		return t.Reads
	case trapRemoval:
		return t.Removals
	case trapTruncation:
		return t.Changes
	}
	return t.Changes && rand.IntN(writeOdds) == 0
}

// match describes a call on path if it triggers t, which may be nil, and otherwise returns "". d.mu must be
// held.
func (d *Disk) match(t *activeTrap, side trapSide, call trapCall, path string) (location string) {
	if t == nil || d.poweredOff || t.isRoutine(call, path) || !t.selects(side, call) {
		return ""
	}
	if t.Name != nil && !t.Name.MatchString(filepath.Base(path)) {
		return ""
	}
	location = fmt.Sprint(side, " ", call, " ", d.relative(path))
	if (t.Skips != nil && t.Skips(location)) || (t.Odds > 1 && rand.Uint64N(t.Odds) > 0) {
		return ""
	}
	return location
}

// fireTrap fires the trap if it matches a call on path, and reports whether that call must never return.
// d.mu must be held.
func (d *Disk) fireTrap(side trapSide, call trapCall, path string) bool {
	t := d.trap
	location := d.match(t, side, call, path)
	if location == "" {
		return false
	}
	d.trap = nil
	t.triggered <- location
	if t.Hold > 0 {
		d.heldUntil = time.Now().Add(t.Hold)
		return false
	}
	if side == afterCall {
		// ext4 may commit its journal at any time. Without a commit here, the crash would be
		// equivalent to one before the call.
		d.undo.commitJournal()
	}
	if t.CutsPower {
		d.cutPower()
	}
	return true
}

// fireTrapOnDescriptor is fireTrap before a call on a descriptor of the caller.
func (s *supervisor) fireTrapOnDescriptor(c *call, fd uint32, kind trapCall) bool {
	if s.d.trap == nil {
		return false
	}
	path, err := os.Readlink(fdFile(c.tid, fd))
	return err == nil && s.d.fireTrap(beforeCall, kind, path)
}

// errorTrap holds the arguments of SetErrorTrap.
type errorTrap struct {
	*activeTrap
	errno   syscall.Errno
	onError func(location string)
}

// SetErrorTrap makes the next call that matches t fail with errno, and without any effect. The data of a
// failed sync thus stays dirty. Before the call returns, onError receives a description such as "at the
// sync of data/wal". It must not call the disk.
//
// The trap replaces an earlier one, but is independent of that of Await. An errno of 0 only removes it.
func (d *Disk) SetErrorTrap(t Trap, errno syscall.Errno, onError func(location string)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.errorTrap = nil
	if errno != 0 {
		d.errorTrap = &errorTrap{activeTrap: activate(t), errno: errno, onError: onError}
	}
}

// injectError returns the error with which a call on path must fail, or nil. d.mu must be held.
func (d *Disk) injectError(call trapCall, path string) error {
	t := d.errorTrap
	if t == nil {
		return nil
	}
	location := d.match(t.activeTrap, atCall, call, path)
	if location == "" {
		return nil
	}
	d.errorTrap = nil
	t.onError(location)
	return t.errno
}

// injectErrorOnDescriptor is injectError for a call on a descriptor of the caller.
func (s *supervisor) injectErrorOnDescriptor(c *call, fd uint32, kind trapCall) error {
	if s.d.errorTrap == nil {
		return nil
	}
	if path, err := os.Readlink(fdFile(c.tid, fd)); err == nil {
		return s.d.injectError(kind, path)
	}
	return nil // the kernel will reject the descriptor
}
