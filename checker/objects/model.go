package objects

import (
	"time"

	"github.com/anishathalye/porcupine"

	"ordeal/checker"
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
	// promising, if not nil, reports whether a step may lead to a linearization. Only the depth-first
	// pass skips other steps, so a wrong hint costs time but never causes a wrong verdict.
	promising func(now S, o *checker.Op) bool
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
