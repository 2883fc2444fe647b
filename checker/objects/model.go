package objects

import (
	"cmp"
	"fmt"

	"github.com/anishathalye/porcupine"

	"ordeal/checker"
	"ordeal/checker/internal/bounded"
	"ordeal/checker/internal/frontier"
	"ordeal/internal/xslices"
)

// Model is the sequential specification of a user-defined object: an initial state and a transition
// function. The state S can be any comparable type, such as a number, a string, an array or a
// struct.
//
// The model defines the meaning of operations: Kind names the operation, Key the object, Value the
// argument, and Read and Found the response. The only restriction is that a checker.Get must not
// change the state.
type Model[S comparable] struct {
	// Start is the initial state of each key.
	Start S
	// Step returns the state that results from applying o to the given state. It returns false if o
	// cannot have produced its response in that state. An operation of unknown outcome has no
	// response, so Step must not reject it because of its outputs. Step must not modify o.
	Step func(now S, o *checker.Op) (next S, ok bool)
	// clientIndependent reports that Step depends only on an operation's kind, arguments and
	// response, and not on its client or its times. The search can then exchange equal operations.
	clientIndependent bool
	// revealsState, if not nil, reports whether a Get may change the state by revealing an unknown
	// part of it.
	revealsState func(get *checker.Op) bool
	// hint, if not nil, reports whether a step may lead to a linearization. Only the
	// depth-first pass skips other steps, so a wrong hint costs time but never causes a wrong
	// verdict.
	hint func(now S, o *checker.Op) bool
}

// Check verifies that the history of each key is linearizable with respect to m. The running time
// grows with the number of overlapping operations. If too many overlap, or an operation is
// malformed, the verdict is INCONCLUSIVE.
func (m Model[S]) Check(h checker.Operations, opts checker.Options) checker.Result {
	r, err := check(h, "", opts, validateTimes, func(k *keyHistory) *violation { return m.search(k, k.ops) })
	if err != nil {
		r.MarkUndecided("malformed history: %v", err)
	}
	return r
}

// validateTimes is like checker.Op.Validate, but accepts any kind of operation.
func validateTimes(o *checker.Op) error {
	asGet := *o
	asGet.Kind = checker.Get
	return asGet.Validate()
}

// firstWrong searches for a linearization of ops, which belong to k. If there is none, it returns
// the first response that cannot be linearized and the operations invoked until then. If the search
// reaches its limits, it lowers the verdict of k.
func (m Model[S]) firstWrong(k *keyHistory, ops []*checker.Op) (wrong *checker.Op, invoked []*checker.Op) {
	s := frontier.Search[S]{Start: m.Start, Step: func(state S, i int32) (S, bool) { return m.Step(state, ops[i]) }}
	if m.hint != nil {
		s.Hint = func(state S, i int32) bool { return m.hint(state, ops[i]) }
	}
	classes := map[string]int32{}
	for i, o := range ops {
		span := frontier.Span{Call: o.Invoke, Ret: o.Return}
		if o.Outcome != checker.Ok {
			span.Mode = frontier.Optional
		} else if isGet(o) && (m.revealsState == nil || !m.revealsState(o)) {
			span.Mode = frontier.Reader
		}
		if m.clientIndependent && span.Mode != frontier.Reader {
			// Equal operations share a class, which is the 1-based index of the first of them.
			signature := fmt.Sprintf("%q %q %q %t %q", o.Kind, o.Value, o.Read, o.Found, o.Pairs)
			span.Class = cmp.Or(classes[signature], int32(i+1))
			classes[signature] = span.Class
		}
		s.Spans = append(s.Spans, span)
	}

	result, at := s.Run(k.limits)
	switch result {
	case frontier.NotLinearizable:
		return ops[at], xslices.Filter(ops, func(o *checker.Op) bool { return o.Invoke <= ops[at].Return })
	case frontier.TooWide:
		k.GiveUp("too many ways to order the concurrent or indeterminate operations at %s; "+
			"use fewer clients per object, or a shorter history", checker.Clock(ops[at].Return))
	}
	return nil, nil
}

// search is like firstWrong, but returns a violation or nil.
func (m Model[S]) search(k *keyHistory, ops []*checker.Op) *violation {
	wrong, invoked := m.firstWrong(k, ops)
	return noLinearization(wrong, invoked)
}

// noLinearization returns the violation for the results of firstWrong, or nil.
func noLinearization(wrong *checker.Op, invoked []*checker.Op) *violation {
	if wrong == nil {
		return nil
	}
	return checker.NewViolation(wrong, invoked, ": the %d operations up to this response are not linearizable",
		len(invoked))
}

// confirm returns v, a violation of k, unless porcupine finds a linearization of ops.
func (m Model[S]) confirm(k *keyHistory, v *violation, ops []*checker.Op) *violation {
	var all []porcupine.Operation
	for _, o := range ops {
		ret := o.Return
		if o.Outcome == checker.Unknown {
			ret = checker.Never
		}
		all = append(all, porcupine.Operation{Input: o, Call: int64(o.Invoke), Return: int64(ret)})
	}
	model := porcupine.Model{
		Init: func() any { return m.Start },
		Step: func(state, input, _ any) (bool, any) {
			next, ok := m.Step(state.(S), input.(*checker.Op))
			return ok, next
		},
	}
	result := bounded.Check(model, all, k.timeout)
	return k.Confirm(v, result)
}
