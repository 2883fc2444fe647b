package invariants

import (
	"ordeal/checker"
	"ordeal/internal/event"
)

// A client that is told that its write was not executed may repeat it, so that must be true for good. It is rare that
// such a write takes effect after all; but whether the store could know is checked at once.

var checkDenied = property("write may take effect though reported as failed",
	"A store reports a write as not executed only if it can't take effect any more.")

func watchNotExecuted(v *Observer) { v.WriteNotExecuted.On(v.notExecuted) }

// notExecuted: a store has answered "not executed" for an entry of a region, which it had put into its log at index in a
// term. It may do so when it applies that index, or when the log can't have the entry any more: another entry is in
// its place, or one of a later term in front of it.
func (v *Observer) notExecuted(e event.WriteNotExecuted) {
	p := v.peer(e.Store, e.Region)
	if !p.inOrder || p.applied == e.Index {
		return
	}
	v.countCheck(checkDenied)
	denied := func() checker.Event {
		return v.eventNow("store %d told a client that its write has no effect: the entry of region %d at %d, of term %d",
			e.Store, e.Region, e.Index, e.Term)
	}
	l := &v.region(e.Region).log
	switch there, known := l.committed(e.Index); {
	case known && there.term == e.Term:
		v.fail(checkDenied, earlier("that entry was committed"), denied())
	case known, p.applied > e.Index: // the log was forgotten that far
	default:
		if last, known := l.committed(p.applied); known && last.term <= e.Term {
			v.fail(checkDenied,
				denied(),
				earlier("the log is known up to %d, of term %d, and may still get that entry", p.applied, last.term))
		}
	}
}
