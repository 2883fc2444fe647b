package checker

import (
	"cmp"
	"slices"

	"ordeal/checker/anomaly"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// The rules in this file need no log positions. They distinguish a stale read from a lost write by
// real time and by the responses of later operations.

// matchOutdatedRead matches a response that is older than an operation that had returned before it
// was requested. The read is stale if a later response still observes the newer state. That state
// is lost if a conditional write replaced the older one. Otherwise the history allows both causes.
func (dg *diagnoser) matchOutdatedRead(o *Op) diagnosis {
	// Two operations may prove that the content was outdated. The diagnosis uses last, from the
	// whole history. The message uses shown, from the counterexample.
	old := dg.observedContent(o)
	writers := xslices.Filter(dg.writers(old), func(w *Op) bool { return w.Invoke <= o.Return })
	last := dg.lastNewerOp(o, xslices.Filter(dg.keyOps, (*Op).wrote), writers)
	// The counterexample lacks the source of an irrelevant condition, however recent that is.
	if dg.shrunk && !dg.hasDroppedCondition(o) {
		writers = xslices.Filter(writers, dg.containsOp)
	}

	shown := dg.lastNewerOp(o, dg.shown, writers)
	last = cmp.Or(last, shown)
	if last == nil {
		return diagnosis{}
	}
	sources := dg.writers(old)
	// missesLast reports whether a reader of the old content cannot have seen a newer write of it.
	missesLast := func(r *Op) bool { return !anyWriteBetween(sources, last, r) }
	replacedOld := func(r *Op) bool { return r.wrote() && r.Invoke > last.Return && missesLast(r) }
	d := dg.diagnoseLostWrite(last, o)
	switch {
	case d.anomaly == anomaly.IncompleteScan: // more specific than the diagnoses below
	case dg.excludesLag && o.wrote(): // a later read of the newer state may itself be stale
	case dg.newerStateSurvives(last, o):
		d = diagnoseStaleRead(last, o)
	case !o.wrote() && !slices.ContainsFunc(dg.readers(old), replacedOld):
		d = diagnoseLostOrStale(last, o, xslices.Filter(dg.readers(old), missesLast))
	case isRead(last):
		// A read that may itself be stale does not prove that a newer state was lost.
		if late := dg.matchLateRead(last); late.anomaly != "" {
			return late
		}
	}

	// A resurrection must be illustrated by an operation that left the key absent.
	illustrates := shown != nil && (d.anomaly != anomaly.Resurrected || !dg.contentAfter(shown).found)
	if illustrates && d.other == last {
		d.other = shown // keeps the counterexample minimal
	}
	return d
}

// matchUnorderedStates matches a read of one content if the counterexample shows another content
// both before that read and after the first content. No order of the two contents then explains the
// reads, as in the overlapping zones of Gibbons and Korach (1997), so one of them has missed a
// write. Unlike matchOutdatedRead, this needs no certainty about the order of the writes, which may
// have overlapped or timed out. If the reads of either content could be wrong, the one that
// disappears first is blamed.
func (dg *diagnoser) matchUnorderedStates(o *Op) diagnosis {
	missed := dg.missedState(o)
	if missed == nil {
		return diagnosis{}
	}
	own, theirs := dg.observedContent(o), dg.contentAfter(missed)
	isAlternative := func(r *Op) bool { return dg.observedContent(r) == theirs && dg.missedState(r) != nil }
	if slices.ContainsFunc(dg.responses, isAlternative) && dg.lastReadTime(theirs) < dg.lastReadTime(own) {
		return diagnosis{}
	}
	sources := dg.writers(own)
	misses := xslices.Filter(dg.readers(own), func(r *Op) bool { return !anyWriteBetween(sources, missed, r) })
	return diagnoseLostOrStale(missed, o, misses)
}

// missedState returns an operation of the counterexample that returned before the read o began, and
// whose content was also shown after the content of o. It returns nil if there is none.
func (dg *diagnoser) missedState(o *Op) *Op {
	if o.wrote() || o.ReadUnknown {
		return nil
	}
	own := dg.observedContent(o)
	certain := xslices.Filter(dg.shown, func(n *Op) bool { return n.Outcome == Ok && !n.ReadUnknown })
	first := xslices.Find(certain, func(n *Op) bool { return dg.contentAfter(n) == own })
	return xslices.Find(certain, func(missed *Op) bool {
		theirs := dg.contentAfter(missed)
		followsOwn := func(n *Op) bool { return dg.contentAfter(n) == theirs && n.Invoke > first.Return }
		return theirs != own && missed.Return < o.Invoke && slices.ContainsFunc(certain, followsOwn)
	})
}

// lastReadTime returns the time of the last response that observed v.
func (dg *diagnoser) lastReadTime(v content) (last world.Time) {
	for _, r := range dg.readers(v) {
		last = max(last, r.Return)
	}
	return last
}

// diagnoseLostOrStale returns the diagnosis for the read o, which did not observe the effect of
// earlier for a reason that the history does not show. misses holds the reads that lack it too.
func diagnoseLostOrStale(earlier, o *Op, misses []*Op) diagnosis {
	d := diagnosis{anomaly: anomaly.LostOrStale, guarantee: linearizability, other: earlier, wrong: o}
	for _, r := range misses {
		d.persists = max(d.persists, r.Return.Sub(o.Return))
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
	if o.ReadUnknown {
		return nil
	}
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
		if proves && (last == nil || n.Invoke > last.Return) {
			last = n
		}
	}
	return last
}

// matchLateRead matches a read that would be correct if it had been invoked earlier. It covers the
// cases in which no single operation proves a read outdated, such as overlapping writes that only the
// conditions of swaps put in order.
func (dg *diagnoser) matchLateRead(o *Op) diagnosis {
	if !dg.shrunk || !isRead(o) || !dg.isLinearizableIfInvokedAt(o, Beginning) {
		return diagnosis{}
	}
	// The read has missed the last operation that it would have to overlap.
	for _, missed := range slices.Backward(dg.shown) {
		precedes := missed.Outcome == Ok && !missed.ReadUnknown && missed.Return < o.Invoke
		if !precedes || !dg.isLinearizableIfInvokedAt(o, missed.Return) {
			continue
		}
		own := dg.observedContent(o)
		rewrites := xslices.Filter(dg.writers(own), func(w *Op) bool { return w.Invoke > o.Return })
		misses := xslices.Filter(dg.readers(own), func(r *Op) bool { return !anyWriteBetween(rewrites, o, r) })
		return diagnoseLostOrStale(missed, o, misses)
	}
	return diagnosis{}
}

// isLinearizableIfInvokedAt reports whether the counterexample would be linearizable if the given read
// had been invoked at another time.
func (dg *diagnoser) isLinearizableIfInvokedAt(read *Op, invoke world.Time) bool {
	ops := dg.weakenedOps()
	for i := range ops {
		o := &ops[i]
		if o.Kind == Scan {
			*o = dg.observing(o, dg.observedContent(o))
		}
		if o.ID == read.ID {
			o.Invoke = invoke
		}
	}
	return checkRegister(ops) == keyLinearizable
}
