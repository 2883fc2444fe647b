// Package reads judges one key of a store that promises less for reads than for writes: writes are linearizable, and of
// reads only as much is demanded as a Level says.
//
// Each read has a moment, not after its return, at which the key held what it saw. So a read needs a writer that comes
// early enough, and levels above Stale say in which order the moments of one client's reads come: that in which the
// client did them, even where one began at the very instant at which the last one had ended. Where it is known who
// wrote what each step saw, this is simple: a swap follows its writer without a break, and so does who must see the
// present value. So writes fall into blocks, and all else that is known is of the form "this block comes before that
// one" (arrange.go). An order exists if that has no circle.
//
// Values that were written more than once, and the absence of a value, may have several writers. Then one is guessed,
// and another one if that leads to a circle in which the guess takes part (search.go). Steps are looked at a bounded
// number of times; after that the answer is Undecided.
package reads

import (
	"fmt"
	"slices"

	"ordeal/checker/internal/register"
	"ordeal/world"
)

// Level is what is demanded of reads. Each level demands what those before it do.
type Level uint8

// The levels. All are about one key.
const (
	// Stale: a read returns what the key held at some moment before the read returned, however long ago.
	Stale Level = iota + 1
	// Monotonic: the moments of one client's reads are in the order of the reads.
	Monotonic
	// OwnWrites: the moment of a read is not before a write of the same client that had been confirmed before the read.
	OwnWrites
)

// Step is what one operation did to one key.
type Step struct {
	register.Step
	Client int
	// Loose says that it is a read of which only the level is demanded.
	Loose bool
}

// Answer is what Check found.
type Answer uint8

// The answers.
const (
	// Explained: an order of the writes explains all.
	Explained Answer = iota + 1
	// Unexplained: none does.
	Unexplained
	// Undecided: the search was given up.
	Undecided
)

func (a Answer) String() string {
	return [...]string{"none", "explained", "unexplained", "undecided"}[a]
}

// workMax bounds how many steps a search looks at, each time counted: some seconds.
const workMax = 20_000_000

// Check judges the steps of one key, which held start before all of them.
func Check(steps []Step, start register.Value, level Level) Answer {
	s := newSearch(steps, start, level)
	if !s.nameWriters() {
		return Unexplained
	}
	found, _ := s.solve()
	switch {
	case s.work < 0:
		return Undecided
	case found:
		return Explained
	default:
		return Unexplained
	}
}

// none is no place in a list.
const none = -1

// beginning is before all steps.
const beginning = -register.Never

// search looks for an order of the steps of one key.
type search struct {
	level Level
	// steps are sorted by call. The first is the write of what the key held at the start.
	steps []Step
	// writers are the writes of each value, in the order of steps.
	writers map[register.Value][]int32
	// from is whose value a step saw, or none as long as that is not known. guessed says that there were others.
	from    []int32
	guessed []bool
	// sessions are the sure loose reads of each client, and where it matters its sure writes.
	sessions [][]int32
	// replaced is for each step the last call of the sure writes that had returned before it was invoked.
	replaced []world.Time
	work     int
	arrangement
}

func newSearch(steps []Step, start register.Value, level Level) *search {
	s := &search{level: level, work: workMax, writers: map[register.Value][]int32{}}
	first := register.Step{Call: beginning, Ret: beginning, Kind: register.Write, Value: start, Expect: register.Anything, Sure: true}
	s.steps = append(make([]Step, 0, len(steps)+1), Step{Step: first, Client: none})
	for i := range steps {
		// A read without an answer says nothing.
		if steps[i].Sure || steps[i].Kind != register.Read {
			s.steps = append(s.steps, steps[i])
		}
	}
	slices.SortStableFunc(s.steps, func(a, b Step) int {
		if a.Call != b.Call {
			return compare(a.Call, b.Call)
		}
		return compare(a.Ret, b.Ret)
	})
	s.from, s.guessed = make([]int32, len(s.steps)), make([]bool, len(s.steps))
	clients := map[int]int{}
	for i := range s.steps {
		st := &s.steps[i]
		s.from[i] = none
		if st.writes() {
			s.writers[st.Value] = append(s.writers[st.Value], int32(i))
		}
		if i == 0 || !st.Sure || level < Monotonic || !st.Loose && (level < OwnWrites || !st.writes()) {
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
	s.findReplaced()
	return s
}

func compare(a, b world.Time) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	default:
		return 0
	}
}

// Overlap names two steps of one client that ran at the same time, or says that there are none: such a client has no
// order.
func Overlap(steps []Step) (a, b int, found bool) {
	last := map[int]int{}
	order := make([]int, len(steps))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return compare(steps[a].Call, steps[b].Call) })
	for _, i := range order {
		if !steps[i].Sure {
			continue
		}
		if l, known := last[steps[i].Client]; known && steps[l].Ret > steps[i].Call {
			return l, i, true
		}
		last[steps[i].Client] = i
	}
	return 0, 0, false
}

// writes says whether the step, if it acted, changed the key.
func (s *Step) writes() bool { return s.Kind != register.Read }

// reads says whether the step needs a writer.
func (s *Step) reads() bool { return s.Kind != register.Write }

// sees says whether a step can have seen what another one wrote, as far as values go.
func (s *Step) sees(v register.Value) bool {
	if s.Kind == register.Swap {
		return v == s.Expect
	}
	return (s.Value == v || s.Value == register.Anything) && v != s.Expect
}

// String is for tests.
func (s Step) String() string {
	return fmt.Sprintf("c%d kind %d value %d expect %d [%d, %d] sure %v loose %v", s.Client, s.Kind, s.Value, s.Expect, s.Call, s.Ret, s.Sure, s.Loose)
}
