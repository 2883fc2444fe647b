package checker

import (
	"cmp"
	"slices"

	"ordeal/checker/anomaly"
	"ordeal/internal/xslices"
)

// The rules in this file need no log positions. They distinguish a stale read from a lost write by
// real time and by what later operations observed.

// matchOutdatedRead matches a response that is older than an operation that had returned before it
// was requested. The read is stale if a later response still observes the newer state. That state
// is lost if a conditional write replaced the older one. Otherwise the history allows both causes.
func (dg *diagnoser) matchOutdatedRead(o *Op) diagnosis {
	// The newer operation is looked for twice: last in the whole history, for the diagnosis, and
	// shown in the counterexample, for the message.
	old := dg.observedContent(o)
	writers := xslices.Filter(dg.writers(old), func(w *Op) bool { return w.Invoke <= o.Return })
	last := dg.lastNewerOp(o, xslices.Filter(dg.keyOps, (*Op).wrote), writers)
	if dg.shrunk {
		writers = xslices.Filter(writers, dg.containsOp)
	}

	shown := dg.lastNewerOp(o, dg.shown, writers)
	last = cmp.Or(last, shown)
	if last == nil {
		return diagnosis{}
	}
	sources := dg.writers(old)
	replacedOld := func(r *Op) bool { return r.wrote() && r.Invoke > last.Return && !anyWriteBetween(sources, last, r) }
	d := dg.diagnoseLostWrite(last, o)
	switch {
	case d.anomaly == anomaly.IncompleteScan:
	case dg.newerStateSurvives(last, o):
		d = diagnoseStaleRead(last, o)
	case !o.wrote() && !slices.ContainsFunc(dg.readers(old), replacedOld):
		d = diagnosis{anomaly: anomaly.LostOrStale, guarantee: linearizable, other: last, wrong: o}
	}

	// A resurrection must be illustrated by an operation that left the key absent.
	illustrates := shown != nil && (d.anomaly != anomaly.Resurrected || !dg.contentAfter(shown).found)
	if illustrates && d.other == last {
		d.other = shown // keeps the counterexample minimal
	}
	return d
}

// newerStateSurvives reports whether a response no earlier than o observed a state that o missed:
// the one after last, or after a write that may have followed last. A write that came after o is no
// evidence, since it overwrites a lost value and a surviving one alike.
func (dg *diagnoser) newerStateSurvives(last, o *Op) bool {
	old := dg.observedContent(o)
	persists := slices.ContainsFunc(dg.readers(old), func(r *Op) bool { return r.Invoke > o.Return })
	missed := xslices.Filter(dg.keyOps, func(w *Op) bool {
		mayFollowLast := w.Return >= last.Invoke && w.Return < o.Invoke
		return w.ID == last.ID || (w.wrote() && mayFollowLast && w.writtenContent() != old)
	})
	return slices.ContainsFunc(missed, func(w *Op) bool {
		v := dg.contentAfter(w)
		rewrites := xslices.Filter(dg.writers(v), func(again *Op) bool { return again.Invoke > w.Return })
		return slices.ContainsFunc(dg.readers(v), func(r *Op) bool {
			later := r.Invoke > o.Return || (r.Return >= o.Return && (r.wrote() || !persists))
			return later && !anyWriteBetween(rewrites, o, r)
		})
	})
}

// lastNewerOp returns the last of ops that proves that the content which o observed had been
// replaced before o was invoked, or nil. writers are the possible sources of that content.
func (dg *diagnoser) lastNewerOp(o *Op, ops, writers []*Op) (last *Op) {
	v := dg.observedContent(o)
	written := Beginning - 1 // the latest time at which v may have been written
	for _, w := range writers {
		written = max(written, w.latestEffectTime())
	}
	// A value with a single writer had been written by the time any read returned it.
	if v.found && len(writers) == 1 {
		for _, r := range dg.readers(v) {
			written = min(written, r.Return)
		}
	}
	for _, n := range ops {
		differs := n.Outcome == Ok && !n.ReadUnknown && dg.contentAfter(n) != v
		proves := differs && n.Invoke > written && n.Return < o.Invoke
		if proves && !o.ReadUnknown && (last == nil || n.Invoke > last.Return) {
			last = n
		}
	}
	return last
}

// matchLostElement matches the wrong read of a list or set if it lacks an acknowledged element.
// The read is stale if a later read has the element. The element is lost if a read without it has
// one that was added later. Otherwise the history allows both causes.
func (dg *diagnoser) matchLostElement(o, wrong *Op) diagnosis {
	w := xslices.Find(dg.shown, func(w *Op) bool {
		inserted := (w.Kind == Append || w.Kind == Add) && w.wrote()
		return inserted && w.Return < o.Invoke && !slices.Contains(o.Items, w.Value)
	})
	if o != wrong || w == nil {
		return diagnosis{}
	}

	hasElement := func(r *Op) bool { return r.Return > o.Return && slices.Contains(r.Items, w.Value) }
	if slices.ContainsFunc(dg.keyOps, hasElement) {
		return diagnoseStaleRead(w, o)
	}

	addedLater := map[string]bool{}
	for _, a := range dg.keyOps {
		addedLater[a.Value] = addedLater[a.Value] || (a.Kind == w.Kind && a.Invoke > w.Return)
	}

	skipsElement := func(r *Op) bool {
		hasLater := slices.ContainsFunc(r.Items, func(e string) bool { return addedLater[e] })
		return hasLater && !slices.Contains(r.Items, w.Value)
	}
	if slices.ContainsFunc(dg.keyOps, skipsElement) {
		return diagnosis{anomaly: anomaly.LostWrite, guarantee: durability, other: w, wrong: o}
	}
	return diagnosis{anomaly: anomaly.LostOrStale, guarantee: linearizable, other: w, wrong: o}
}
