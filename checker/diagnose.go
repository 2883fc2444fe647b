package checker

import (
	"cmp"
	"slices"

	"ordeal/checker/anomaly"
	"ordeal/internal/xslices"
)

// A counterexample does not show which of its responses is wrong. This file identifies that
// response and classifies the anomaly: by log positions if the responses have them, otherwise by
// real time and by the observations of later operations. It produces no text; messages.go does.

// A diagnosis is the cause of a violation. The zero value means that a rule does not apply.
type diagnosis struct {
	// anomaly is a name from package anomaly, or one of the session violations below.
	anomaly string
	// guarantee states the property that was violated. It is "" for a session violation.
	guarantee string
	// other is the operation that wrong contradicts, or nil.
	other *Op
	// wrong is the operation with the wrong response, or nil.
	wrong *Op
}

// A diagnoser holds a violation and the part of the history that concerns its key.
type diagnoser struct {
	*Violation
	// shown points to the operations of the violation, in the order of their returns.
	shown []*Op
	// responses holds the operations in shown that observed the key.
	responses []*Op
	// keyOps holds the operations on the key that succeeded or may have taken effect.
	keyOps []*Op
	// rejectedWrites holds the writes to the key that failed or did not swap.
	rejectedWrites []*Op
	// otherKeyWrites holds the writes to other keys of a value in responses.
	otherKeyWrites []*Op
	// laterInLog holds, for each response, an operation that had returned from a later log position
	// before the response was requested, or nil.
	laterInLog []*Op
	// isObject reports that the key is not a register.
	isObject bool
	// hasLogPositions reports that the responses have log positions.
	hasLogPositions bool
	// shrunk reports that the operations come from the shrinker, and therefore include every write
	// that could explain one of the responses.
	shrunk bool
}

// newDiagnoser collects the evidence for v in one pass over h. The counterexample alone is not
// enough: it omits the later reads that distinguish a lost write from a stale read.
func newDiagnoser(v *Violation, h Operations) *diagnoser {
	c := &diagnoser{Violation: v}
	for _, o := range v.Ops {
		c.shown = append(c.shown, &o)
		c.hasLogPositions = c.hasLogPositions || o.Region != 0
		c.isObject = c.isObject || o.Kind.OfObject() || len(o.Items) > 0
	}
	slices.SortStableFunc(c.shown, func(a, b *Op) int { return cmp.Compare(a.Return, b.Return) })
	c.responses = xslices.Filter(c.shown, (*Op).observes)
	c.laterInLog = make([]*Op, len(c.responses))
	for i, o := range Each(h) {
		for n, r := range c.responses {
			if o.Outcome == Ok && o.Return < r.Invoke && servedLater(o, r, o.covers(c.Key)) &&
				c.isBetterEvidence(o, c.laterInLog[n]) {
				c.laterInLog[n] = h.At(i, nil)
			}
		}
		switch {
		case o.Kind.Historical():
		case !o.covers(c.Key):
			observedIt := func(r *Op) bool { return c.observedContent(r) == content{true, o.Value} }
			if o.Kind.Writes() && slices.ContainsFunc(c.responses, observedIt) {
				c.otherKeyWrites = append(c.otherKeyWrites, h.At(i, nil))
			}
		case o.Outcome == Ok || o.mayWrite():
			c.keyOps = append(c.keyOps, h.At(i, nil))
		}
		if o.Key == c.Key && o.Kind.Writes() && !o.mayWrite() {
			c.rejectedWrites = append(c.rejectedWrites, h.At(i, nil))
		}
	}
	return c
}

// isBetterEvidence reports whether o is better evidence than best, which may be nil. A write to the
// key is best, then any operation on the key; of two equal ones, the later is better.
func (dg *diagnoser) isBetterEvidence(o, best *Op) bool {
	// rank is 0 for the best kind of evidence.
	rank := func(o *Op) int {
		return slices.Index([]bool{o.covers(dg.Key) && o.wrote(), o.covers(dg.Key), true}, true)
	}
	return best == nil || cmp.Or(rank(best)-rank(o), cmp.Compare(o.Return, best.Return)) > 0
}

// servedLater reports whether a was served from a later state than b. The log orders the responses
// of one region. Versions order the regions that held a key one after the other.
func servedLater(a, b *Op, sameKey bool) bool {
	switch {
	case a.Region == 0 || b.Region == 0:
		return false
	case a.Region == b.Region:
		return a.ApplyIndex > b.ApplyIndex || a.ApplyIndex == b.ApplyIndex && b.wrote()
	default:
		return sameKey && b.Kind != Scan && a.Epoch.Version > b.Epoch.Version
	}
}

// observedContent returns the content that o observed.
func (dg *diagnoser) observedContent(o *Op) content {
	switch {
	case o.Kind == Scan:
		if i := slices.IndexFunc(o.Pairs, func(kv KV) bool { return kv.Key == dg.Key }); i >= 0 {
			return content{true, o.Pairs[i].Value}
		}
	case o.isConditional() && o.Swapped:
		return o.expectedContent()
	case o.Found:
		return content{true, o.Read}
	}
	return content{}
}

// contentAfter returns the content of the key right after o, which succeeded.
func (dg *diagnoser) contentAfter(o *Op) content {
	if o.wrote() {
		return o.writtenContent()
	}
	return dg.observedContent(o)
}

// writers returns the operations that may have written v.
func (dg *diagnoser) writers(v content) []*Op {
	return xslices.Filter(dg.keyOps, func(o *Op) bool { return o.mayWrite() && o.writtenContent() == v })
}

// readers returns the operations that observed v.
func (dg *diagnoser) readers(v content) []*Op {
	return xslices.Filter(dg.keyOps, func(o *Op) bool {
		return o.observes() && !o.ReadUnknown && dg.observedContent(o) == v
	})
}

// diagnose applies the rules in order, each to every response. Rules that need no order of the
// operations come first: a value that was never written is not stale.
func (dg *diagnoser) diagnose() diagnosis {
	wrong := xslices.Find(dg.responses, func(o *Op) bool { return o.ID == dg.Wrong })
	// The rules that use log positions precede matchOutdatedRead, which has only real time to go
	// by.
	rules := []func(*Op) diagnosis{
		dg.matchUnwrittenValue, dg.matchMissedWrite, dg.matchLogRegression, dg.matchLostUpdate, dg.matchWrongRefusal,
		dg.matchMissingInLog, dg.matchOutdatedRead,
	}
	switch {
	case dg.Check == ScanForm:
		return diagnosis{anomaly.MalformedScan, completeScans, nil, dg.shown[0]}
	case dg.isObject:
		if wrong == nil && len(dg.responses) > 0 {
			wrong = dg.responses[len(dg.responses)-1]
		}
		rules = []func(*Op) diagnosis{
			dg.matchMissedWrite, dg.matchLogRegression, func(o *Op) diagnosis { return dg.matchLostElement(o, wrong) },
		}
	}
	for _, rule := range rules {
		for _, o := range dg.responses {
			if d := rule(o); d.anomaly != "" {
				return d
			}
		}
	}
	return diagnosis{anomaly.Contradiction, durability, nil, wrong}
}

// matchUnwrittenValue matches a response with a value that had not been written to the key.
func (dg *diagnoser) matchUnwrittenValue(o *Op) diagnosis {
	v := dg.observedContent(o)
	writers := dg.writers(v)
	wroteIt := func(w *Op) bool { return w.writtenContent() == v }
	switch failed := xslices.Find(dg.rejectedWrites, wroteIt); {
	case !v.found || slices.ContainsFunc(writers, func(w *Op) bool { return w.Invoke <= o.Return }):
		return diagnosis{}
	case len(writers) > 0:
		return diagnosis{anomaly.FromFuture, durability, writers[0], o}
	case failed != nil:
		return diagnosis{anomaly.AbortedRead, atMostOnce, failed, o}
	}
	return diagnosis{anomaly.FromNowhere, durability, xslices.Find(dg.otherKeyWrites, wroteIt), o}
}

// matchLogRegression matches a response from an earlier log position than one that had returned
// before.
func (dg *diagnoser) matchLogRegression(o *Op) diagnosis {
	switch earlier := dg.laterInLog[slices.Index(dg.responses, o)]; {
	case earlier == nil:
		return diagnosis{}
	case o.wrote(): // its entry precedes an acknowledged one, so the log has lost entries
		return diagnosis{anomaly.LostWrite, durability, earlier, o}
	default:
		return diagnoseStaleRead(earlier, o)
	}
}

// matchMissedWrite is like matchLogRegression, but matches only responses that miss a write to the
// key.
func (dg *diagnoser) matchMissedWrite(o *Op) diagnosis {
	if d := dg.matchLogRegression(o); d.other != nil && d.other.wrote() && d.other.Key == dg.Key &&
		d.other.writtenContent() != dg.observedContent(o) {
		return d
	}
	return diagnosis{}
}

// diagnoseStaleRead returns the diagnosis for the read o, which did not observe the effect of the
// preceding operation, earlier.
func diagnoseStaleRead(earlier, o *Op) diagnosis {
	// The log positions of the two responses suggest which mechanism of the store has failed.
	guarantee := appliedReads
	switch {
	case earlier.Region != o.Region:
		guarantee = regionHandover
	case o.Term < earlier.Term:
		guarantee = leaderReads
	case o.Store != earlier.Store:
		guarantee = followerReads
	}
	return diagnosis{anomaly.StaleRead, guarantee, earlier, o}
}

// matchLostUpdate matches the second of two conditional writes that replaced a value written only
// once.
func (dg *diagnoser) matchLostUpdate(o *Op) diagnosis {
	v := dg.observedContent(o)
	first := xslices.Find(dg.responses, func(r *Op) bool { return r.wrote() && dg.observedContent(r) == v })
	if !o.wrote() || first == o || !v.found || len(dg.writers(v)) != 1 {
		return diagnosis{}
	}
	return diagnosis{anomaly.LostUpdate, atomicCompare, first, o}
}

// matchWrongRefusal matches a conditional write that observed its expected value and did not swap.
func (dg *diagnoser) matchWrongRefusal(o *Op) diagnosis {
	if !o.Refused() || o.ReadUnknown || dg.observedContent(o) != o.expectedContent() {
		return diagnosis{}
	}
	return diagnosis{anomaly.WrongRefusal, atomicCompare, nil, o}
}

// matchMissingInLog matches a response that lacks the last write before its own log position.
func (dg *diagnoser) matchMissingInLog(o *Op) diagnosis {
	var last *Op
	for _, w := range dg.keyOps {
		if w.wrote() && w.ID != o.ID && servedLater(o, w, true) && (last == nil || servedLater(w, last, true)) {
			last = w
		}
	}
	// A write without a known position may be the one that o observed.
	unplaced := func(w *Op) bool {
		return w.Invoke < o.Return && (w.Outcome == Unknown || w.Region == 0 && w.Return > last.Invoke)
	}
	if last == nil || o.ReadUnknown || last.writtenContent() == dg.observedContent(o) ||
		slices.ContainsFunc(dg.writers(dg.observedContent(o)), unplaced) {
		return diagnosis{}
	}
	return dg.diagnoseLostWrite(last, o)
}

// diagnoseLostWrite returns the diagnosis of o missing the effect of w, which no other write can
// have replaced.
func (dg *diagnoser) diagnoseLostWrite(w, o *Op) diagnosis {
	d := diagnosis{anomaly.LostWrite, durability, w, o}
	present := dg.observedContent(o).found
	// Refused connections are common, so only a log position is reason to suspect a failed delete.
	failed := xslices.Find(dg.rejectedWrites, func(d *Op) bool {
		return d.Kind == Delete && d.Invoke < o.Return && d.Return > w.Invoke
	})
	if !present && failed != nil && o.Region != 0 {
		return diagnosis{anomaly.AbortedRead, atMostOnce, failed, o}
	}
	if !present && o.Kind == Scan {
		// The scan is incomplete, unless a later point read of the key also misses w.
		deletes := dg.writers(content{})
		if !slices.ContainsFunc(dg.readers(content{}), func(r *Op) bool {
			return r.Kind != Scan && r.Invoke > o.Return && !anyWriteBetween(deletes, w, r)
		}) {
			return diagnosis{anomaly.IncompleteScan, completeScans, w, o}
		}
	}
	if w.Region != 0 && o.Region != 0 && w.Region != o.Region {
		d.guarantee = regionHandover
	}
	if present && !dg.contentAfter(w).found {
		d.anomaly = anomaly.Resurrected
	}
	return d
}

// anyWriteBetween reports whether one of writes may have taken effect after a and before b.
func anyWriteBetween(writes []*Op, a, b *Op) bool {
	return slices.ContainsFunc(writes, func(w *Op) bool {
		return w.Invoke <= b.Return && w.latestEffectTime() >= a.Invoke
	})
}

// matchOutdatedRead matches a response that is older than an operation that had returned before it
// was requested. The read is stale if a later response still observes the newer state. That state
// is lost if a conditional write replaced the older one. Otherwise the history allows both causes.
func (dg *diagnoser) matchOutdatedRead(o *Op) diagnosis {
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
		d = diagnosis{anomaly.LostOrStale, linearizable, last, o}
	}
	if shown != nil && d.other == last && (d.anomaly != anomaly.Resurrected || !dg.contentAfter(shown).found) {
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
		return w.ID == last.ID ||
			w.wrote() && w.Return >= last.Invoke && w.Return < o.Invoke && w.writtenContent() != old
	})
	return slices.ContainsFunc(missed, func(w *Op) bool {
		v := dg.contentAfter(w)
		rewrites := xslices.Filter(dg.writers(v), func(again *Op) bool { return again.Invoke > w.Return })
		return slices.ContainsFunc(dg.readers(v), func(r *Op) bool {
			later := r.Invoke > o.Return || r.Return >= o.Return && (r.wrote() || !persists)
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
	if v.found && len(writers) == 1 {
		for _, r := range dg.readers(v) {
			written = min(written, r.Return)
		}
	}
	for _, n := range ops {
		proves := n.Outcome == Ok && !n.ReadUnknown && dg.contentAfter(n) != v && n.Invoke > written &&
			n.Return < o.Invoke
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
		return (w.Kind == Append || w.Kind == Add) && w.wrote() && w.Return < o.Invoke &&
			!slices.Contains(o.Items, w.Value)
	})
	if o != wrong || w == nil {
		return diagnosis{}
	}
	if slices.ContainsFunc(dg.keyOps, func(r *Op) bool {
		return r.Return > o.Return && slices.Contains(r.Items, w.Value)
	}) {
		return diagnoseStaleRead(w, o)
	}
	addedLater := map[string]bool{}
	for _, a := range dg.keyOps {
		addedLater[a.Value] = addedLater[a.Value] || a.Kind == w.Kind && a.Invoke > w.Return
	}
	if slices.ContainsFunc(dg.keyOps, func(r *Op) bool {
		return !slices.Contains(r.Items, w.Value) &&
			slices.ContainsFunc(r.Items, func(e string) bool { return addedLater[e] })
	}) {
		return diagnosis{anomaly.LostWrite, durability, w, o}
	}
	return diagnosis{anomaly.LostOrStale, linearizable, w, o}
}
