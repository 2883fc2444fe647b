// Package reads checks one key of a store whose writes are linearizable, but whose reads provide
// only the weaker guarantee of a Level.
//
// Each read has a read point, no later than its return, at which the key held the observed value. A
// read therefore needs a sufficiently early writer. Levels above Stale also require the read points
// of one client to follow its program order, even if one read starts at the instant at which the
// previous one ends. If the writer of every observed value is known, the check is simple: a swap or
// a linearizable read immediately follows its writer, so the writes form blocks, and all other
// constraints order one block before another (arrange.go). A valid order exists if these
// constraints are acyclic.
//
// A value that was written more than once, or the absence of a value, may have several possible
// writers. The search then guesses one, and backtracks if the guess is part of a cycle (search.go).
// The number of step visits is bounded; beyond the bound the history is undecided.
//
// For example, let put 1 return before put 2 is invoked. A client that later reads 1 satisfies
// Stale. It also satisfies Monotonic, unless it has read 2 before, and OwnWrites, unless it has
// read or written 2 before. A read of 3 satisfies no level.
package reads

import (
	"cmp"
	"slices"

	"ordeal/checker/internal/register"
	"ordeal/world"
)

// Level is a consistency guarantee for reads. Each level implies the preceding ones.
type Level uint8

// The levels. Each applies to a single key.
const (
	// Stale requires that a read return a value that the key held at some time before the read
	// returned, however long ago.
	Stale Level = iota + 1
	// Monotonic requires that the read points of each client follow the order of its reads.
	Monotonic
	// OwnWrites requires that a read point not precede a write that was acknowledged to the same
	// client before the read.
	OwnWrites
)

// SessionStep is the effect of one client's operation on one key.
type SessionStep struct {
	register.KeyStep
	// Client identifies the session whose program order the step belongs to.
	Client int
	// WeakRead marks a weak read, which only has to satisfy the Level.
	WeakRead bool
}

// workMax bounds the total number of step visits in a search. It corresponds to a few seconds.
const workMax = 20_000_000

// Check reports whether the steps of one key, whose initial value is start, satisfy level. decided
// is false if the search reached its work limit.
func Check(steps []SessionStep, start register.Value, level Level) (consistent, decided bool) {
	s := newSearch(steps, start, level)
	if ok := s.assignWriters(); ok {
		consistent, _ = s.solve()
	}
	return consistent, s.workLeft >= 0
}

// none is the invalid index.
const none = -1

// beginning is a time that precedes all steps.
const beginning = -register.Never

// search holds the state of the search for an order of one key's steps.
type search struct {
	level Level
	// steps is sorted by call. The first step writes the initial value.
	steps []SessionStep
	// writers holds the writes of each value, in step order.
	writers map[register.Value][]int32
	// writerOf is the writer of the value that each step observed, or none if it is not yet known.
	writerOf []int32
	// guessed marks the steps with several candidates.
	guessed []bool
	// sessions holds each client's completed weak reads and, at level OwnWrites, its completed
	// writes.
	sessions [][]int32
	// replaced is the result of register.ReplacedBefore.
	replaced []world.Time
	// workLeft is the rest of workMax. It is negative once the search has given up.
	workLeft int
	arrangement
}

// newSearch prepares a search on a copy of steps. It adds a write of the initial value before all
// other steps, so that every read, including one of the initial state, needs a writer.
func newSearch(steps []SessionStep, start register.Value, level Level) *search {
	s := &search{level: level, workLeft: workMax, writers: map[register.Value][]int32{}}
	first := register.KeyStep{
		Call:    beginning,
		Ret:     beginning,
		Kind:    register.Write,
		Value:   start,
		Expect:  register.Anything,
		Certain: true,
	}

	s.steps = make([]SessionStep, 0, len(steps)+1)
	s.steps = append(s.steps, SessionStep{KeyStep: first, Client: none})
	for i := range steps {
		// A read without a response constrains nothing.
		if steps[i].Certain || steps[i].Kind != register.Read {
			s.steps = append(s.steps, steps[i])
		}
	}

	slices.SortStableFunc(s.steps, func(a, b SessionStep) int {
		return cmp.Or(cmp.Compare(a.Call, b.Call), cmp.Compare(a.Ret, b.Ret))
	})
	s.writerOf = make([]int32, len(s.steps))
	s.guessed = make([]bool, len(s.steps))
	clients := map[int]int{}
	for i := range s.steps {
		st := &s.steps[i]
		s.writerOf[i] = none
		if st.isWrite() {
			s.writers[st.Value] = append(s.writers[st.Value], int32(i))
		}
		inSession := (st.WeakRead && level >= Monotonic) || (st.isWrite() && level >= OwnWrites)
		if i == 0 || !st.Certain || !inSession {
			continue
		}
		at, known := clients[st.Client]
		if !known {
			at = len(s.sessions)
			clients[st.Client] = at
			s.sessions = append(s.sessions, nil)
		}
		s.sessions[at] = append(s.sessions[at], int32(i))
	}
	s.replaced = register.ReplacedBefore(len(s.steps), func(i int) *register.KeyStep { return &s.steps[i].KeyStep })
	return s
}

// Overlap reports whether a client has two concurrent steps. Such a client has no program order.
func Overlap(steps []SessionStep) bool {
	steps = slices.DeleteFunc(slices.Clone(steps), func(st SessionStep) bool { return !st.Certain })
	slices.SortStableFunc(steps, func(a, b SessionStep) int {
		return cmp.Or(cmp.Compare(a.Client, b.Client), cmp.Compare(a.Call, b.Call))
	})
	for i := 1; i < len(steps); i++ {
		if steps[i-1].Client == steps[i].Client && steps[i-1].Ret > steps[i].Call {
			return true
		}
	}
	return false
}

// isWrite reports whether the step modifies the key if it takes effect.
func (s *SessionStep) isWrite() bool { return s.Kind != register.Read }

// needsWriter reports whether the step observes a value, and so needs a writer.
func (s *SessionStep) needsWriter() bool { return s.Kind != register.Write }

// canObserve reports whether the step is consistent with having observed v.
func (s *SessionStep) canObserve(v register.Value) bool {
	if s.Kind == register.Swap {
		return v == s.Expect
	}
	return (s.Value == v || s.Value == register.Anything) && v != s.Expect
}
