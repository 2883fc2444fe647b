package fault

import (
	"fmt"
	"time"

	"ordeal/nemesis/target"
	"ordeal/world"
)

// A Scope is all that one injection of a fault may use. Whatever the fault changes through its methods
// is recorded in the run's [Table], and is undone when the fault ends. That also holds if the injection
// has failed, was skipped or was interrupted.
type Scope struct {
	// Proc performs the injection. Pass the scope itself to the target, so that Sleep bounds all waits.
	world.Proc
	// Target is the system. Use it for queries, and for commands that need no undo.
	Target target.Target
	// Held and Healed are the stores of SelectHeldStore and SelectHealedStore, or 0.
	Held, Healed world.NodeID

	row     *Row
	choices *choices
	// match is the event that has triggered the fault, or nil.
	match *target.Match
	// unmatched is the target before Matching has rotated its regions.
	unmatched target.Target
}

// Capability returns the target's implementation of the interface P. It panics if there is none, so a
// fault must declare P among its needs.
func (s *Scope) Capability[P any]() P { return target.Capability[P](s.Target) }

// Name returns the name by which all texts call a node.
func (s *Scope) Name(n world.NodeID) string { return target.NameOf(s.Target, n) }

// Names returns the names of some nodes, separated by spaces.
func (s *Scope) Names(nodes []world.NodeID) string { return target.NamesOf(s.Target, nodes) }

// Skipf ends the injection of a fault whose precondition does not hold. Like testing.T.Skipf, it does
// not return. It must not be called from an undo or from a callback on another proc.
func (s *Scope) Skipf(format string, args ...any) {
	panic(Evidence{Skipped: fmt.Sprintf(format, args...)})
}

// SkipFor calls Skipf with a reason, unless the reason is empty.
func (s *Scope) SkipFor(reason string) {
	if reason != "" {
		s.Skipf("%s", reason)
	}
}

// NonEmpty returns nodes, or skips the fault with the given reason if there are none.
func (s *Scope) NonEmpty(nodes []world.NodeID, format string, args ...any) []world.NodeID {
	if len(nodes) == 0 {
		s.Skipf(format, args...)
	}
	return nodes
}

// Attempt injects a part of the fault. If that part is skipped, its evidence has the reason, and the
// fault continues.
func (s *Scope) Attempt(inject func(*Scope) (Evidence, error)) (e Evidence, err error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case Evidence:
			e = r
		default:
			panic(r)
		}
	}()
	return inject(s)
}

// OverrunMax is how long after the end of the run a fault may still wait or remain active. A
// fault's own timeouts do not suffice, because they add up and grow with the target's election
// time.
const OverrunMax = 20 * time.Second

// Sleep implements world.Proc. If d extends past the deadline of the run, it sleeps until then, and
// interrupts the injection.
func (s *Scope) Sleep(d time.Duration) {
	if left := s.row.deadline.Sub(s.Now()); s.row.isInjecting && d > left {
		s.Proc.Sleep(max(left, 0))
		s.row.isInterrupted = true
		panic("nemesis: fault interrupted")
	}
	s.Proc.Sleep(d)
}

// inject injects f, and turns an interruption into evidence. An interrupted fault has taken effect if it
// has stopped a node, as in a rolling restart of nodes that start slowly.
func (s *Scope) inject(f Fault) (e Evidence, err error) {
	s.row.isInjecting = true
	defer func() {
		s.row.isInjecting = false
		if s.row.isInterrupted {
			_ = recover()
			e = WithoutEffect("interrupted %v after the end of the run", OverrunMax)
			e.TookEffect = s.row.hasStoppedNode()
		}
	}()
	return s.Attempt(f.Inject)
}

// Patience returns how long the fault may wait for an opportunity: the given number of election
// times, but not beyond the end of the run. It is 0 if waiting would delay other faults.
func (s *Scope) Patience(elections time.Duration) time.Duration {
	if !target.IsConcurrent(s.Target) {
		return 0
	}
	untilEnd := s.row.deadline.Sub(s.Now()) - OverrunMax
	return min(elections*target.ElectionOf(s.Target), untilEnd)
}

// Duration returns the time for which the fault is to last, or 0 if it is instantaneous.
func (s *Scope) Duration() time.Duration { return s.row.For }

// MarkBegin dates the fault to the current time. A fault calls it after waiting for a precondition,
// before it affects the target.
func (s *Scope) MarkBegin() { s.row.began = s.Now() }

// MarkCrash dates the fault to its power loss, if the target has delayed that. called is the time of
// the call that returned lost.
func (s *Scope) MarkCrash(called world.Time, lost target.LostWrites) {
	if lost.Delay > 0 {
		s.row.began = called.Add(lost.Delay)
	}
}

// MarkGraceful records that the fault shuts its nodes down, instead of crashing them.
func (s *Scope) MarkGraceful() { s.row.table.locked(func() { s.row.record.Graceful = true }) }

// MarkVersionChange records that the fault stops its node to start another version.
func (s *Scope) MarkVersionChange() {
	s.row.table.locked(func() { s.row.record.ChangesVersion = true })
}

// MarkResolved records f as the fault that repeats the choice that this one has made.
func (s *Scope) MarkResolved(f Fault) { s.row.resolved = f }
