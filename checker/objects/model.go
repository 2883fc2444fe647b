package objects

import (
	"cmp"
	"fmt"
	"slices"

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
}

// Check judges a history: whether each object behaved as the model says, all of its operations atomic. The time that it
// takes grows with the operations that overlap; where too many do, the verdict is UNKNOWN.
func (m Model[S]) Check(h checker.Operations, opts checker.Options) checker.Result {
	r, err := check(h, opts, validateTimes, func(k *keyed) finding { return k.explain(newStates(m, k.ops), k.ops) })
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

// sequential is what the search needs to know of a model.
type sequential interface {
	step(state uint64, op int32) (uint64, bool)
	// full says that there are too many states to go on.
	full() bool
}

// states numbers the states of a model; 0 is the start.
type states[S comparable] struct {
	model Model[S]
	ops   []*checker.Op
	all   []S
	ids   map[S]uint64
	bytes int
}

// statesMax bounds what states take, in bytes of those that are strings, and 64 for each.
const statesMax = 256 << 20

func newStates[S comparable](m Model[S], ops []*checker.Op) *states[S] {
	return &states[S]{model: m, ops: ops, all: []S{m.Start}, ids: map[S]uint64{m.Start: 0}}
}

func (s *states[S]) full() bool { return s.bytes > statesMax }

func (s *states[S]) step(state uint64, op int32) (uint64, bool) {
	next, ok := s.model.Step(s.all[state], s.ops[op])
	if !ok || s.full() {
		return state, false // where it is full the answer is not used
	}
	id, known := s.ids[next]
	if !known {
		id = uint64(len(s.all))
		s.ids[next] = id
		s.all = append(s.all, next)
		text, _ := any(next).(string)
		s.bytes += 64 + len(text)
	}
	return id, true
}

// explain searches for an order of operations, which are sorted by their calls.
func (k *keyed) explain(m sequential, ops []*checker.Op) finding {
	var returns []int32
	for i, o := range ops {
		if o.Outcome == checker.Ok {
			returns = append(returns, int32(i))
		}
	}
	slices.SortStableFunc(returns, func(a, b int32) int { return cmp.Compare(ops[a].Return, ops[b].Return) })
	search := frontier.New(m.step, 0, k.limits)
	alike := alikeOf(ops)
	called := 0
	for _, i := range returns {
		for ; called < len(ops) && ops[called].Invoke <= ops[i].Return; called++ {
			search.Call(int32(called), modeOf(ops[called], alike))
		}
		switch answer := search.Return(i); {
		case answer == frontier.TooWide || m.full():
			return finding{wide: true, doubt: fmt.Sprintf("too many ways to order operations that overlap, or are of unknown outcome, at %s; want fewer clients for each object, or values that are written once",
				checker.Clock(ops[i].Return))}
		case answer == frontier.Unexplained:
			return finding{wrong: fmt.Sprintf("%s: no order of the %d operations up to then explains that", told(ops[i]), called), ops: slices.Clone(ops[:called]), last: ops[i]}
		}
	}
	return finding{}
}

// alikeOf returns an operation of unknown outcome whose like need only be counted: one that most others are like.
func alikeOf(ops []*checker.Op) *checker.Op {
	type what struct {
		kind  checker.OpKind
		value string
	}
	count := map[what]int{}
	var most *checker.Op
	for _, o := range ops {
		if o.Outcome != checker.Unknown || o.Expect != nil || len(o.Pairs)+len(o.Items) > 0 {
			continue
		}
		w := what{o.Kind, o.Value}
		if count[w]++; most == nil || count[w] > count[what{most.Kind, most.Value}] {
			most = o
		}
	}
	return most
}

func modeOf(o, alike *checker.Op) frontier.Mode {
	switch {
	case o.Kind == checker.Get:
		return frontier.Reader
	case o.Outcome == checker.Ok:
		return frontier.Certain
	case alike != nil && o.Kind == alike.Kind && o.Value == alike.Value && o.Expect == nil && len(o.Pairs)+len(o.Items) == 0:
		return frontier.Alike
	}
	return frontier.Optional
}
