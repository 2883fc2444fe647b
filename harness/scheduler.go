package harness

import (
	"ordeal/world"
	"ordeal/world/sim"
)

// scheduler provides the clock and the procs of a run, in simulated or real time.
type scheduler interface {
	// Now returns the time since the start of the run.
	Now() world.Time
	// RunWhile advances time while cond holds, until limit at the latest. It reports whether cond
	// stopped holding.
	RunWhile(cond func() bool, limit world.Time) bool
	// Go starts a proc. Procs are scheduled cooperatively: no other proc runs between two calls to
	// its Proc, so procs may share memory with each other and with the cond of RunWhile.
	Go(node world.NodeID, name string, f func(world.Proc))
	// GoBlocking starts a proc that runs concurrently with the others, for work that may block,
	// such as starting a process. The proc must access shared state only through Locked.
	GoBlocking(node world.NodeID, name string, f func(world.Proc))
	// Locked runs f with access to shared state. Only a proc of GoBlocking may call it in real
	// time.
	Locked(f func())
}

// simScheduler is the scheduler of a simulated world, which provides all methods but
// GoBlocking and Locked.
type simScheduler struct{ *sim.World }

// GoBlocking implements scheduler. Nothing blocks in a simulated world.
func (s simScheduler) GoBlocking(node world.NodeID, name string, f func(world.Proc)) {
	s.Go(node, name, f)
}

// Locked implements scheduler. Only one proc runs at a time, so it needs no lock.
func (simScheduler) Locked(f func()) { f() }

// Outside runs f, which blocks on an external resource such as a socket, on behalf of a proc. In
// real time, other procs run meanwhile. Package servers wraps client requests in it. In a simulated
// world, Outside simply calls f, which must not block.
func Outside(p world.Proc, f func()) {
	if o, ok := p.(lockedProc); ok {
		o.outside(f)
		return
	}
	f()
}
