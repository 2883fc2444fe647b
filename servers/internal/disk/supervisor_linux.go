//go:build amd64 || arm64

package disk

import (
	"math/rand/v2"
	"time"

	"golang.org/x/sys/unix"

	"ordeal/world"
)

// supervisor handles the calls of one process and its descendants. Its fields are guarded by the
// disk's mutex.
type supervisor struct {
	// d is the disk that the processes use.
	d *Disk
	// l is closed when exited is set. No response may be sent afterward, because the number may
	// have been reused.
	l listener
	// fds holds the data descriptors that the processes were given.
	fds fdTable
	// mayUnprotect is set once a data file has a read-only mapping that mprotect could make writable.
	mayUnprotect bool
	// exited is set when all of the processes have exited.
	exited bool
}

// startSupervisor handles the calls that arrive at l in a new goroutine, until all of their
// processes have exited. It takes ownership of l.
func (d *Disk) startSupervisor(l listener, data fdRange) {
	s := &supervisor{d: d, l: l, fds: fdTable{data: data, next: data.from, copies: map[uint32]fdCopy{}}}
	l.enableSyncWakeup()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.supervisors++
	go func() {
		var c call
		for l.next(&c) {
			c.modernize()
			s.handle(c)
		}

		d.mu.Lock()
		defer d.mu.Unlock()
		unix.Close(int(l))
		for n := range s.fds.copies {
			s.fds.drop(n)
		}
		s.exited = true
		d.supervisors--
		if d.supervisors == 0 {
			d.resumeTracking()
		}
		d.changed.Broadcast()
	}()
}

// verdict specifies how a call is handled.
type verdict struct {
	kind action
	// errno is the result for actionReturn. It is 0 for success.
	errno unix.Errno
	// value is the result of a successful actionReturn.
	value int64
	// syncs holds what must be made durable first.
	syncs []span
}

// action is the next step for an intercepted call.
type action int

const (
	// actionContinue lets the kernel execute the call.
	actionContinue action = iota
	// actionReturn means that the call was executed on behalf of the kernel, or failed.
	actionReturn
	// actionResponded means that the response is sent elsewhere.
	actionResponded
	// actionHang means that the call never returns because the power is cut.
	actionHang
	// actionSync completes the call after a simulated sync.
	actionSync
	// actionSyncThenContinue lets the kernel execute the call after a simulated sync.
	actionSyncThenContinue
)

// handle decides a call and responds to it. A delayed sync gets its own goroutine, so that it does
// not hold up the calls of other threads.
func (s *supervisor) handle(c call) {
	d := s.d
	d.mu.Lock()
	for time.Now().Before(d.heldUntil) && !d.poweredOff {
		d.wait(time.Until(d.heldUntil))
	}
	v := s.decide(&c)
	if v.kind == actionSync || v.kind == actionSyncThenContinue {
		isFaulty := d.fault.Slow > 0 || d.fault.Stalls
		if isFaulty {
			d.affectedCalls++
		}
		if isFaulty || d.slowness > 0 {
			go s.delaySync(c, v)
			v.kind = actionResponded
		} else {
			v = s.sync(v)
		}
	}
	d.mu.Unlock()
	s.send(&c, v)
}

// send sends the response of a verdict, if it has one.
func (s *supervisor) send(c *call, v verdict) {
	switch v.kind {
	case actionContinue:
		s.l.send(&response{id: c.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE})
	case actionReturn:
		s.l.send(&response{id: c.id, value: v.value, errno: -int32(v.errno)})
	}
}

// delaySync delays a sync as the fault specifies. d.mu must not be held.
//
// It rereads the fault after each change. If the power is cut meanwhile, the sync has no effect and
// never returns.
func (s *supervisor) delaySync(c call, v verdict) {
	d := s.d
	begin := time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.delayedSyncs++
	if d.delayedSyncs == 1 {
		d.delayedSince = begin
	}
	defer func() { d.delayedSyncs-- }()
	usual := world.TailDelay(d.slowness, rand.Uint64())
	for !d.poweredOff && !s.exited {
		if d.fault.Stalls {
			d.changed.Wait()
		} else if rest := usual + d.fault.Slow - time.Since(begin); rest > 0 {
			d.wait(rest)
		} else {
			result := s.sync(v)
			s.send(&c, result)
			return
		}
	}
}

// sync performs a simulated sync, or fails it if the fault requires that.
//
// Unless the disk keeps failing, only one sync fails for each injection. Like Linux, the disk reports the
// error once, and a retry succeeds without writing the lost pages. d.mu must be held.
func (s *supervisor) sync(v verdict) verdict {
	d := s.d
	if d.fault.Fails {
		d.fault.Fails = d.fault.KeepsFailing
		d.affectedCalls++
		for _, part := range v.syncs {
			d.undo.recordFailedSync(part.id)
		}
		return verdict{kind: actionReturn, errno: unix.EIO}
	}
	for _, part := range v.syncs {
		d.recordSync(part)
	}
	if v.kind == actionSync {
		return verdict{kind: actionReturn}
	}
	for _, part := range v.syncs {
		d.undo.forget(part.id) // a write may replace pages that a failed sync has lost, or extend their file
	}
	return passThrough
}
