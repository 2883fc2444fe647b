package invariants

import (
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
)

// A client may retry a write that is reported as not executed, so the original write must never
// take effect. Even with a bug, such a write rarely does take effect. This invariant therefore
// checks whether the store could have been certain of its response.

var checkNotExecuted = newCheck("write reported as not executed may still commit",
	"A store reports a write as not executed only if the write can no longer take effect.")

func init() { register(watchNotExecuted) }

// watchNotExecuted checks each proposal that a store fails with a definite error although it
// already had a log position.
func watchNotExecuted(ob *Observer) { event.On(&ob.WriteNotExecuted, ob.onNotExecuted) }

// onNotExecuted checks a store's "not executed" response for an entry that it had appended at the
// given index and term. The response is valid when the store applies that index, or when the entry
// can no longer commit: another entry has committed at its index, or an entry of a later term has
// committed before it.
func (ob *Observer) onNotExecuted(e event.WriteNotExecuted) {
	p := ob.peer(e.Store, e.Region)
	if !p.appliedKnown || p.applied == e.Index {
		return
	}
	ob.countCheck(checkNotExecuted)
	denied := func() violationEvent {
		return ob.eventNow("%s reported a write as not executed: %s, index %d, term %d",
			phrase.Store(e.Store), phrase.Region(e.Region), e.Index, e.Term)
	}
	l := &ob.region(e.Region).log
	committed, known := l.committed(e.Index)
	switch {
	case known && committed.term == e.Term:
		ob.fail(checkNotExecuted, untimedEvent("that entry was committed"), denied())
	case known, p.applied > e.Index:
		// The entry was replaced, or is older than the remembered log.
	default:
		if last, known := l.committed(p.applied); known && last.term <= e.Term {
			ob.fail(checkNotExecuted, denied(),
				untimedEvent("the log is committed up to index %d, term %d, so that entry may still commit",
					p.applied, last.term))
		}
	}
}
