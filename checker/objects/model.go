package objects

import (
	"time"

	"github.com/anishathalye/porcupine"

	"ordeal/checker"
)

// Model is the sequential specification of a user-defined object: an initial state and a transition
// function. The state S can be any comparable type, such as a number, a string, an array or a
// struct.
//
// The model defines the meaning of operations: Kind names the operation, Key the object, Value the
// argument, and Read and Found the response. The only restriction is that a checker.Get must not
// change the state.
type Model[S comparable] struct {
	Start S
	// Step returns the state that results from applying o to the given state. It returns false if o
	// cannot have produced its response in that state. An operation of unknown outcome has no
	// response, so Step must not reject it because of its outputs. Step must not modify o.
	Step func(now S, o *checker.Op) (next S, ok bool)
	// clientIndependent reports that Step depends only on an operation's kind, arguments and response, and
	// not on its client or its times. The search can then exchange equal operations.
	clientIndependent bool
	// revealsState, if not nil, reports whether a Get may change the state by revealing an unknown part
	// of it.
	revealsState func(get *checker.Op) bool
	// hint, if not nil, reports whether a step may lead to a linearization. Only the
	// depth-first pass skips other steps, so a wrong hint costs time but never causes a wrong
	// verdict.
	hint func(now S, o *checker.Op) bool
}

// Check verifies that the history of each key is linearizable with respect to m. The running time
// grows with the number of overlapping operations. If too many overlap, or an operation is
// malformed, the verdict is UNKNOWN.
func (m Model[S]) Check(h checker.Operations, opts checker.Options) checker.Result {
	r, err := check(h, opts, validateTimes, func(k *keyed) finding { return m.search(k.ops, k.limits) })
	if err != nil {
		r.Lower(checker.UNKNOWN, "malformed history: %v", err)
	}
	return r
}

// validateTimes is like checker.Op.Validate, but accepts any kind of operation.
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
