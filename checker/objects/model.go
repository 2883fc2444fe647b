package objects

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"ordeal/checker"
	"ordeal/checker/internal/frontier"
)

// Model is an object of one's own: what it is at the start, and what an operation makes of it. S is any type that ==
// compares: a number, a string, an array, a struct of them.
//
// Operations are what one likes: Kind names what was done, Key to which object, Value with what, and Read and Found
// what the answer was. Only a checker.Get must leave the object as it is.
type Model[S comparable] struct {
	Start S
	// Step returns what the object is after an operation, and false if the operation can't have been answered like
	// that. Of one of unknown outcome there is no answer, and any will do. It must not change the operation.
	Step func(now S, o *checker.Op) (next S, ok bool)
	// anonymous reports that Step depends only on an operation's kind, arguments and response, and
	// not on its client or its times. The search can then exchange equal operations.
	anonymous bool
	// learns, if not nil, reports whether a Get may change the state, by revealing what was unknown.
	learns func(get *checker.Op) bool
}

// Check judges a history: whether each object behaved as the model says, all of its operations atomic. The time that it
// takes grows with the operations that overlap; where too many do, the verdict is UNKNOWN.
func (m Model[S]) Check(h checker.Operations, opts checker.Options) checker.Result {
	r, err := check(h, opts, validateTimes, func(k *keyed) finding { return m.search(k.ops, k.limits) })
	if err != nil {
		r.Lower(checker.UNKNOWN, "the history is malformed: %v", err)
	}
	return r
}

// validateTimes is checker.Op.Validate for kinds that only the model knows.
func validateTimes(o *checker.Op) error {
	as := *o
	as.Kind = checker.Get
	return as.Validate()
}

// statesMax limits the memory of a search's states, in bytes. A state counts as 64 bytes, plus its
// length if it is a string.
const statesMax = 256 << 20

// search looks for a linearization of ops, which are sorted by invocation. If there is none, it
// reports the first response that no order explains.
func (m Model[S]) search(ops []*checker.Op, limits frontier.Limits) finding {
	states, ids, size := []S{m.Start}, map[S]uint64{m.Start: 0}, 0
	search := frontier.New(func(state uint64, op int32) (uint64, bool) {
		next, ok := m.Step(states[state], ops[op])
		if !ok || size > statesMax {
			return state, false
		}
		id, known := ids[next]
		if !known {
			text, _ := any(next).(string)
			id, size = uint64(len(states)), size+64+len(text)
			ids[next], states = id, append(states, next)
		}
		return id, true
	}, 0, limits)
	byReturn := func(a, b int32) int { return cmp.Or(cmp.Compare(ops[a].Return, ops[b].Return), cmp.Compare(a, b)) }
	class, modes := m.classify(ops)
	search.Precedes = func(a, b int32) bool {
		return class[a] == class[b] && (modes[a] == frontier.Optional && a < b || modes[a] == frontier.Certain && byReturn(a, b) < 0)
	}
	var returns []int32
	for i, o := range ops {
		if o.Outcome == checker.Ok {
			returns = append(returns, int32(i))
		}
	}
	slices.SortFunc(returns, byReturn)
	called := 0
	for _, i := range returns {
		o := ops[i]
		for ; called < len(ops) && ops[called].Invoke <= o.Return; called++ {
			search.Call(int32(called), modes[called])
		}
		switch answer := search.Return(i); {
		case answer == frontier.TooWide || size > statesMax:
			return finding{Wide: true, Doubt: fmt.Sprintf("too many ways to order operations that overlap, or are of unknown "+
				"outcome, at %s; want fewer clients for each object, or a shorter history", checker.Clock(o.Return))}
		case answer == frontier.Unexplained:
			return finding{Ops: slices.Clone(ops[:called]), Wrong: o,
				Message: fmt.Sprintf("%s: no order of the %d operations up to then explains that", told(o), called)}
		}
	}
	return finding{}
}

// classify returns the class and the search mode of each operation. Operations of one class are
// interchangeable. The search only counts those of the two largest classes with unknown outcomes.
func (m Model[S]) classify(ops []*checker.Op) (class []int, modes []frontier.Mode) {
	class, modes = make([]int, len(ops)), make([]frontier.Mode, len(ops))
	first, unknown := map[string]int{}, make([]int, len(ops))
	for i, o := range ops {
		if class[i] = i; o.Kind == checker.Get && (m.learns == nil || !m.learns(o)) {
			modes[i] = frontier.Reader
			continue
		}
		if m.anonymous {
			signature := fmt.Sprintf("%q %q %q %t %q %s", o.Kind, o.Value, o.Read, o.Found, o.Pairs, o.Outcome)
			first[signature] = cmp.Or(first[signature], i+1)
			class[i] = first[signature] - 1
		}
		if o.Outcome == checker.Unknown {
			modes[i] = frontier.Optional
			unknown[class[i]]++
		}
	}
	for _, mode := range []frontier.Mode{frontier.Alike, frontier.AlikeToo} {
		largest := 0
		for c, n := range unknown {
			if n > unknown[largest] {
				largest = c
			}
		}
		for i := range ops {
			if class[i] == largest && modes[i] == frontier.Optional {
				modes[i], unknown[largest] = mode, 0
			}
		}
	}
	return class, modes
}

// confirm returns porcupine's result for ops.
func (m Model[S]) confirm(ops []*checker.Op, timeout time.Duration) porcupine.CheckResult {
	var all []porcupine.Operation
	for _, o := range ops {
		ret := o.Return
		if o.Outcome == checker.Unknown {
			ret = checker.Never
		}
		all = append(all, porcupine.Operation{Input: o, Call: int64(o.Invoke), Return: int64(ret)})
	}
	return porcupine.CheckOperationsTimeout(porcupine.Model{
		Init: func() any { return m.Start },
		Step: func(state, input, _ any) (bool, any) {
			next, ok := m.Step(state.(S), input.(*checker.Op))
			return ok, next
		},
	}, all, timeout)
}
