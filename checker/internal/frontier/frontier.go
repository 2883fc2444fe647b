// Package frontier decides whether a history is linearizable with respect to any sequential model.
//
// The algorithm is Lowe's just-in-time linearization (Testing for linearizability, 2017).
// Operations take effect as late as possible: when an operation returns, the search applies open
// operations until the returning operation has been applied. A configuration is a state of the
// model together with the set of open operations that have taken effect. The running time is linear
// in the length of the history, and exponential only in the number of operations that overlap.
//
// These rules reduce the number of configurations without changing the result:
//   - A read takes effect as soon as it can.
//   - Among interchangeable operations, the operation that returns first takes effect first. If
//     their outcomes are unknown, the search tracks only how many of them have taken effect.
//   - A configuration is dropped if another configuration is equal except that it has used only a
//     subset of the operations with unknown outcome.
//
// For example, let put 1 and put 2 overlap on an absent key, and let put 1 return first. At that
// response there are two configurations: the state 1 with put 2 still to come, and the state 1 with
// put 2 already applied. When put 2 returns, the first becomes the state 2, and the second stays at
// 1. A later read of either value keeps one of them. A read of any other value keeps none, which
// proves that the history is not linearizable.
//
// One search serves all models, so that each optimization benefits all of them, and only one
// implementation has to be correct. Its limits count steps rather than time, so it gives up at the
// same point on every machine.
package frontier

import (
	"cmp"
	"slices"

	"ordeal/world"
)

// Mode describes whether and how an operation takes effect.
type Mode uint8

const (
	// Certain marks an operation that took effect between its call and its return.
	Certain Mode = iota
	// Reader marks an operation that is like Certain, but never changes the state.
	Reader
	// Optional marks an operation that may take effect at any time after its call, or never.
	Optional
	// Interchangeable marks an operation that is like Optional and has the same effect as every
	// other operation of this mode.
	Interchangeable
	// Once marks an operation that is like Optional, and that the model allows to change the state
	// at most once.
	Once
)

// hasResponse reports whether an operation of this mode has returned.
func (m Mode) hasResponse() bool { return m == Certain || m == Reader }

// Span is the interval in which an operation was open, including both ends.
type Span struct {
	// Call is the time of the invocation.
	Call world.Time
	// Ret is the time of the response. It is used only for the modes Certain and Reader.
	Ret  world.Time
	Mode Mode
	// Class, if positive, is shared by operations that the model cannot distinguish.
	Class int32
}

// group returns a number that op, which has no response, shares with the operations that can
// substitute for it. The negative numbers cannot collide with a class.
func (p Span) group(op int32) int32 {
	const interchangeable = -1
	switch {
	case p.Mode == Interchangeable:
		return interchangeable
	case p.Class != 0:
		return p.Class
	}
	return interchangeable - 1 - op // it is alone in its group
}

// Model is a sequential specification. It returns the state after the operation with index op, or
// false if that operation cannot take effect in the given state.
type Model[S comparable] func(state S, op int32) (next S, ok bool)

// Limits bounds a search. The limits count steps, not time, so that a search gives up at the same
// point on every machine.
type Limits struct {
	// Width is the maximum number of configurations that are explored for one response.
	Width int
	// Work is the budget for the whole search. Each step of the model costs stepCost units.
	Work int
}

// DefaultLimits holds the default limits, which correspond to a few seconds of search.
var DefaultLimits = Limits{Width: 200_000, Work: 50_000_000}

// Result is the result of a search.
type Result uint8

const (
	// Linearizable means that the history is linearizable.
	Linearizable Result = iota + 1
	// NotLinearizable means that the history is not linearizable.
	NotLinearizable
	// TooWide means that the search reached a limit.
	TooWide
)

// OverlapMax is the number of operations with a response that can be open at the same time.
const OverlapMax = 128

// Search is a history and its model. Operations are identified by their index in Spans.
type Search[S comparable] struct {
	// Spans holds the operations, in any order.
	Spans []Span
	// Step must be deterministic. The search calls it many times for each operation.
	Step Model[S]
	// Start is the initial state.
	Start S
	// Hint, if not nil, reports whether op is worth trying in a state. It affects only the speed.
	Hint func(state S, op int32) bool
}

// Run searches for a linearization. If there is none, op is the first operation whose response
// cannot be linearized. If the result is TooWide, op is the operation at which the search stopped.
//
// A depth-first pass runs first, because it quickly finds a linearization if there are many. If
// that pass reaches a limit, a breadth-first pass follows, which needs memory for only one response
// at a time.
func (s Search[S]) Run(limits Limits) (result Result, op int32) {
	returnsEarly := func(p Span) bool { return p.Mode.hasResponse() && p.Ret < p.Call }
	if i := slices.IndexFunc(s.Spans, returnsEarly); i >= 0 {
		return NotLinearizable, int32(i)
	}
	sched := newSchedule(s.Spans)
	result, op = s.runPass(sched, limits, true /* depthFirst */)
	// A hint may have excluded the only linearization, and the second pass ignores it.
	if result == TooWide || (result == NotLinearizable && s.Hint != nil) {
		return s.runPass(sched, limits, false /* depthFirst */)
	}
	return result, op
}

// schedule lists the operations that can take effect before each response.
type schedule struct {
	// open holds, for each response, the operations that are open at that time. They are sorted by
	// return time, so the returning operation is first. The list of responses ends early at the
	// first response with more than OverlapMax open operations.
	open [][]int32
	// slots holds each operation's bit index in point.applied.
	slots []uint8
	// unknown holds the operations without a response, grouped by class. Each group is sorted by
	// call time.
	unknown [][]int32
	// once holds the operations of mode Once, sorted by call time.
	once []int32
}

// newSchedule sweeps over the responses in time order. An operation with a response holds a slot
// from its call to its return, after which the slot is reused. A call at the same instant as a
// response counts as earlier, since the two operations are concurrent.
func newSchedule(spans []Span) *schedule {
	s := &schedule{slots: make([]uint8, len(spans))}
	var calls []int32
	var returns []world.Time
	for i, p := range spans {
		calls = append(calls, int32(i))
		if p.Mode.hasResponse() {
			returns = append(returns, p.Ret)
		}
	}

	slices.SortStableFunc(calls, func(a, b int32) int { return cmp.Compare(spans[a].Call, spans[b].Call) })
	slices.Sort(returns)

	// now holds the open operations with a response, sorted by return time.
	var now []int32
	// busy marks the slots of those operations.
	var busy [OverlapMax + 1]bool

	// groups maps the result of Span.group to an index in s.unknown.
	groups := map[int32]int{}
	for _, ret := range returns {
		for ; len(calls) > 0 && spans[calls[0]].Call <= ret; calls = calls[1:] {
			op := calls[0]
			p := spans[op]
			switch p.Mode {
			case Once:
				s.once = append(s.once, op)
			case Optional, Interchangeable:
				group := p.group(op)
				if _, known := groups[group]; !known {
					groups[group] = len(s.unknown)
					s.unknown = append(s.unknown, nil)
				}
				s.unknown[groups[group]] = append(s.unknown[groups[group]], op)
			default:
				s.slots[op] = uint8(slices.Index(busy[:], false))
				// Among equal return times, the new operation goes last.
				at, _ := slices.BinarySearchFunc(now, op, func(a, _ int32) int {
					return cmp.Or(cmp.Compare(spans[a].Ret, p.Ret), -1)
				})
				// The list is copied, because the entries of s.open share the old one.
				now = slices.Concat(now[:at], []int32{op}, now[at:])
				busy[s.slots[op]] = true
				if len(now) > OverlapMax {
					s.open = append(s.open, now)
					return s
				}
			}
		}
		s.open = append(s.open, now)
		busy[s.slots[now[0]]] = false
		now = now[1:]
	}
	return s
}
