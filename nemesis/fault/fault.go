package fault

import (
	"cmp"
	"fmt"
	"time"

	"ordeal/internal/phrase"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Fault is an action that can be injected into a system. Each fault matches a form of some variant,
// which defines its syntax and requirements.
//
// A fault's field Region is an index into the list of regions, and no ID, unless it says otherwise.
// All indexes wrap around, so that any value is valid in any state of the cluster.
type Fault interface {
	// Inject injects the fault, and uses no randomness. It calls [Scope.Skipf] if the state of the
	// system rules the fault out. An error means that the system has rejected a command, or has not
	// responded.
	Inject(*Scope) (Evidence, error)
}

// ForEachNode calls do for each node in order and returns the nodes for which it succeeded. A
// failure does not stop it. Each error is prefixed with the verb and the node, as in "restart s2:
// ...".
func ForEachNode(
	t target.Target, nodes []world.NodeID, verb string, do func(world.NodeID) error,
) (done []world.NodeID, errs error) {
	for _, n := range nodes {
		if err := do(n); err != nil {
			errs = JoinErrors(errs, fmt.Errorf("%s %s: %w", verb, target.NameOf(t, n), err))
			continue
		}
		done = append(done, n)
	}
	return done, errs
}

// Wrapf prefixes err with the operation that failed. It returns nil if err is nil.
func Wrapf(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), err)
}

// JoinErrors is like errors.Join, but keeps the message on one line, as records require.
func JoinErrors(errs ...error) (all error) {
	for _, err := range errs {
		if all != nil && err != nil {
			err = fmt.Errorf("%w; %w", all, err)
		}
		all = cmp.Or(err, all)
	}
	return all
}

// DelayedFault is a fault whose injection, or last round, happens some time after its scheduled
// start.
type DelayedFault interface {
	// StartDelay returns the time from the scheduled start until the duration of the fault begins.
	StartDelay() time.Duration
	// Fit chooses or shortens the start delay so that the fault fits in the given time. ok is false
	// if the fault cannot fit.
	Fit(d *Dice, room time.Duration) (f Fault, ok bool)
}

// StartDelayOf returns the start delay of f, which is 0 unless f is a DelayedFault.
func StartDelayOf(f Fault) time.Duration {
	if w, ok := f.(DelayedFault); ok {
		return w.StartDelay()
	}
	return 0
}

// UnwrapWhen returns the fault wrapped by a When, or f itself.
func UnwrapWhen(f Fault) Fault {
	if w, ok := f.(When); ok {
		return w.Fault
	}
	return f
}

// WaitUntil calls done at the given interval until it reports true, or until the time limit has
// passed. It returns the last result.
func WaitUntil(p world.Proc, limit, every time.Duration, done func() bool) bool {
	for end := p.Now().Add(limit); !done(); p.Sleep(every) {
		if p.Now() >= end {
			return false
		}
	}
	return true
}

// Entry is a fault with its start time and duration.
type Entry struct {
	// At is the offset from the start of the chaos phase.
	At time.Duration
	// For is the fault's duration, or 0 for an instantaneous fault.
	For   time.Duration
	Fault Fault
}

// String returns the entry in schedule syntax.
func (e Entry) String() string {
	if e.For == 0 {
		return fmt.Sprintf("+%s %s", phrase.Seconds(e.At), Text(e.Fault))
	}
	return fmt.Sprintf("+%s for %s %s", phrase.Seconds(e.At), phrase.Seconds(e.For), Text(e.Fault))
}

// End returns the latest time at which the fault ends.
func (e Entry) End() time.Duration { return e.At + StartDelayOf(e.Fault) + e.For }
