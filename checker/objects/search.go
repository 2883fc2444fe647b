package objects

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/checker/internal/frontier"
)

// search searches for a linearization of ops. If there is none, it reports the first response that
// cannot be linearized.
func (m Model[S]) search(ops []*checker.Op, limits frontier.Limits) finding {
	s := frontier.Search[S]{Start: m.Start, Step: func(state S, i int32) (S, bool) { return m.Step(state, ops[i]) }}
	if m.hint != nil {
		s.Hint = func(state S, i int32) bool { return m.hint(state, ops[i]) }
	}
	classes := map[string]int32{}
	for i, o := range ops {
		span := frontier.Span{Call: o.Invoke, Ret: o.Return}
		if o.Outcome != checker.Ok {
			span.Mode = frontier.Optional
		} else if o.Kind == checker.Get && (m.revealsState == nil || !m.revealsState(o)) {
			span.Mode = frontier.Reader
		}
		if m.clientIndependent && span.Mode != frontier.Reader {
			signature := fmt.Sprintf("%q %q %q %t %q", o.Kind, o.Value, o.Read, o.Found, o.Pairs)
			span.Class = cmp.Or(classes[signature], int32(i+1))
			classes[signature] = span.Class
		}
		s.Spans = append(s.Spans, span)
	}
	result, at := s.Run(limits)
	if result == frontier.Linearizable {
		return finding{}
	}
	o := ops[at]
	if result == frontier.TooWide {
		return finding{LimitReached: true, UndecidedReason: fmt.Sprintf("too many ways to order the concurrent or indeterminate operations "+
			"at %s; use fewer clients per object, or a shorter history", checker.Clock(o.Return))}
	}
	called := slices.DeleteFunc(slices.Clone(ops), func(b *checker.Op) bool { return b.Invoke > o.Return })
	return finding{Ops: called, Wrong: o,
		Message: fmt.Sprintf("%s: the %d operations up to this response are not linearizable", describe(o), len(called))}
}
