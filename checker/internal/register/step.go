// Package register models one key as a register that holds a value or is absent. It provides the
// sequential specification (KeyStep.Apply) and a verifier for the linearizations that checkers find
// (Verifier).
package register

import (
	"cmp"
	"math"
	"slices"

	"ordeal/world"
)

// Value is an interned value of one key.
type Value = uint32

const (
	// Absent is the state of a key without a value, and the initial state of every key.
	Absent Value = 0
	// Anything is a wildcard. In the Expect field of a read, it means that no value is excluded. In
	// the Value field of a read, it means that the observed value is unknown, except that it
	// differs from Expect.
	Anything Value = ^Value(0)
)

// Never is the return time of a step that is still open.
const Never = world.Time(1<<63 - 1)

// Kind is the type of a step.
type Kind uint8

// The kinds of steps.
const (
	// Read observed Value. A conditional operation that did not swap is also a Read, whose Expect
	// differs from the observed value.
	Read Kind = iota + 1
	// Write sets the key to Value. A delete is a write of Absent.
	Write
	// Swap sets the key to Value if it holds Expect. A conditional delete is a swap to Absent.
	Swap
)

// KeyStep is the effect of one operation on one key.
type KeyStep struct {
	// Call is the earliest instant at which the step can have taken effect.
	Call world.Time
	// Ret is the latest such instant.
	Ret world.Time
	// Op is the index of the operation in the history.
	Op int32
	// Value is the value that a read observed, or that a write or a swap stores.
	Value Value
	// Expect is the value that a conditional operation expected, and Anything for other steps.
	Expect Value
	Kind   Kind
	// Certain reports that the step certainly took effect. Otherwise Ret is Never, so an order can
	// place the step last to express that it had no observable effect.
	Certain bool
	// Open is set if shrinking removed the step's response. Like Weak, it determines the note that
	// the report shows for the step.
	Open bool
	// Weak is set if shrinking removed the step's condition.
	Weak bool
}

// Apply is the sequential specification. It returns the state after the step, or false if the step
// cannot take effect in the given state.
func (s *KeyStep) Apply(state Value) (ok bool, next Value) {
	switch s.Kind {
	case Read:
		return (s.Value == state || s.Value == Anything) && s.Expect != state, state
	case Write:
		return true, s.Value
	default:
		if s.Expect == state {
			return true, s.Value
		}
		return !s.Certain, state
	}
}

// ValueUnknown reports whether s is a read whose value is only known to differ from Expect.
func (s *KeyStep) ValueUnknown() bool { return s.Kind == Read && s.Value == Anything }

// Observed returns the value that the step observed if it took effect. It returns Absent if the
// step observed an absent key, or no particular value.
func (s *KeyStep) Observed() Value {
	switch {
	case s.Kind == Read && s.Value != Anything:
		return s.Value
	case s.Kind == Swap:
		return s.Expect
	default:
		return Absent
	}
}

// ObservedAbsent reports whether the step observed an absent key if it took effect.
func (s *KeyStep) ObservedAbsent() bool {
	return (s.Kind == Read && s.Value == Absent) || (s.Kind == Swap && s.Expect == Absent)
}

// DropCondition drops the condition of a conditional write, making it unconditional.
func (s *KeyStep) DropCondition() {
	s.Kind = Write
	s.Expect = Anything
	s.Weak = true
}

// Sorted reports whether steps are sorted by call.
func Sorted(steps []KeyStep) bool {
	return slices.IsSortedFunc(steps, func(a, b KeyStep) int { return cmp.Compare(a.Call, b.Call) })
}

// Sort sorts steps by call, then by return.
func Sort(steps []KeyStep) {
	slices.SortFunc(steps, func(a, b KeyStep) int {
		return cmp.Or(cmp.Compare(a.Call, b.Call), cmp.Compare(a.Ret, b.Ret), cmp.Compare(a.Op, b.Op))
	})
}

// ReplacedBefore returns a time for each of n steps, which must be sorted by call: the latest call
// time among the certain writes that returned before the step was invoked. A write that returned
// before that time had been overwritten when the step began.
func ReplacedBefore(n int, step func(i int) *KeyStep) []world.Time {
	var ended []*KeyStep
	for i := range n {
		if s := step(i); s.Certain && s.Kind != Read {
			ended = append(ended, s)
		}
	}
	slices.SortFunc(ended, func(a, b *KeyStep) int { return cmp.Compare(a.Ret, b.Ret) })
	replaced := make([]world.Time, n)
	last := world.Time(math.MinInt64)
	for i := range n {
		for ; len(ended) > 0 && ended[0].Ret < step(i).Call; ended = ended[1:] {
			last = max(last, ended[0].Call)
		}
		replaced[i] = last
	}
	return replaced
}
