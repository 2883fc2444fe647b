package checker

import (
	"cmp"
	"slices"
	"time"

	"ordeal/checker/anomaly"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// A counterexample does not show which of its responses is wrong. The diagnosis identifies that
// response and classifies the anomaly: by log positions if the responses have them, otherwise by
// real time and by the observations of later operations. The verdict is already certain, so a wrong
// diagnosis can only misname a real violation. messages.go turns it into text.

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
	// persists is Violation.Persists.
	persists time.Duration
}

// A diagnoser holds a violation and the part of the history that concerns its key.
type diagnoser struct {
	*Violation
	// nodeName is Options.NodeName.
	nodeName func(world.NodeID) string
	// finalReadsStart is Options.FinalReadsStart.
	finalReadsStart world.Time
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
	// excludesLag reports that the violation was found although reads were allowed to be stale.
	excludesLag bool
}

// newDiagnoser collects the evidence for v in one pass over h. The counterexample alone is not
// enough: it omits the later reads that distinguish a lost write from a stale read.
func newDiagnoser(v *Violation, h Operations, opts Options) *diagnoser {
	dg := &diagnoser{Violation: v, nodeName: opts.NodeName, finalReadsStart: opts.FinalReadsStart}
	for _, o := range v.Ops {
		dg.shown = append(dg.shown, &o)
		dg.hasLogPositions = dg.hasLogPositions || o.Region != 0
		dg.isObject = dg.isObject || o.Kind.OfObject() || len(o.Items) > 0
	}

	slices.SortStableFunc(dg.shown, byReturn)
	dg.responses = xslices.Filter(dg.shown, (*Op).observes)
	dg.laterInLog = make([]*Op, len(dg.responses))

	// An operation from Each is valid only until the next one, so h.At copies those that are kept.
	for i, o := range Each(h) {
		for n, r := range dg.responses {
			returnedBefore := o.Outcome == Ok && o.Return < r.Invoke
			isLaterInLog := returnedBefore && servedLater(o, r, o.covers(dg.Key))
			if isLaterInLog && dg.isBetterEvidence(o, dg.laterInLog[n]) {
				dg.laterInLog[n] = h.At(i, nil)
			}
		}
		switch {
		case o.Kind.Historical():
		case !o.covers(dg.Key):
			written := content{found: true, value: o.Value}
			observedIt := func(r *Op) bool { return dg.observedContent(r) == written }
			if o.Kind.Writes() && slices.ContainsFunc(dg.responses, observedIt) {
				dg.otherKeyWrites = append(dg.otherKeyWrites, h.At(i, nil))
			}
		case o.Outcome == Ok || o.mayWrite():
			dg.keyOps = append(dg.keyOps, h.At(i, nil))
		}
		if o.Key == dg.Key && o.Kind.Writes() && !o.mayWrite() {
			dg.rejectedWrites = append(dg.rejectedWrites, h.At(i, nil))
		}
	}
	return dg
}

// byReturn orders operations by their return times.
func byReturn(a, b *Op) int { return cmp.Compare(a.Return, b.Return) }

// isBetterEvidence reports whether o is better evidence than best, which may be nil. A write to the
// key is best, then any operation on the key; of two equal ones, the later is better.
func (dg *diagnoser) isBetterEvidence(o, best *Op) bool {
	if best == nil {
		return true
	}
	// rank is 0 for the best kind of evidence.
	rank := func(o *Op) int {
		switch {
		case !o.covers(dg.Key):
			return 2
		case !o.wrote():
			return 1
		}
		return 0
	}
	return cmp.Or(rank(best)-rank(o), cmp.Compare(o.Return, best.Return)) > 0
}

// servedLater reports whether a was served from a later state than b. The log orders the responses
// of one region. Versions order the regions that held a key one after the other.
func servedLater(a, b *Op, sameKey bool) bool {
	switch {
	case a.Region == 0 || b.Region == 0:
		return false
	case a.Region == b.Region:
		// A read at the index of a write comes after that write.
		return a.ApplyIndex > b.ApplyIndex || (a.ApplyIndex == b.ApplyIndex && b.wrote())
	default:
		return sameKey && b.Kind != Scan && a.Epoch.Version > b.Epoch.Version
	}
}

// observedContent returns the content that o observed.
func (dg *diagnoser) observedContent(o *Op) content {
	switch {
	case o.Kind == Scan:
		if i := slices.IndexFunc(o.Pairs, func(kv KV) bool { return kv.Key == dg.Key }); i >= 0 {
			return content{found: true, value: o.Pairs[i].Value}
		}
	case o.isConditional() && o.Swapped:
		return o.expectedContent()
	case o.Found:
		return content{found: true, value: o.Read, unknown: o.ReadUnknown}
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
	var rules []func(*Op) diagnosis
	switch {
	case dg.Check == ScanForm:
		return diagnosis{anomaly: anomaly.MalformedScan, guarantee: completeScans, wrong: dg.shown[0]}
	case dg.isObject:
		if wrong == nil && len(dg.responses) > 0 {
			wrong = dg.responses[len(dg.responses)-1]
		}
		rules = []func(*Op) diagnosis{
			dg.matchMissedWrite,
			dg.matchLogRegression,
			func(o *Op) diagnosis { return dg.matchLostElement(o, wrong) },
			func(o *Op) diagnosis { return dg.matchStaleCount(o, wrong) },
		}
	default:
		rules = []func(*Op) diagnosis{
			dg.matchUnwrittenValue,
			dg.matchMissedWrite,
			dg.matchLogRegression,
			dg.matchLostUpdate,
			dg.matchWrongRefusal,
			dg.matchMissingInLog,
			dg.matchBlindRefusal,
			// These come last, because real time is weaker evidence than a log position.
			dg.matchOutdatedRead,
			dg.matchUnorderedStates,
			dg.matchLateRead,
		}
	}

	for _, rule := range rules {
		for _, o := range dg.responses {
			if d := rule(o); d.anomaly != "" {
				return d
			}
		}
	}
	return diagnosis{anomaly: anomaly.Contradiction, guarantee: durability, wrong: wrong}
}

// matchUnwrittenValue matches a response with a value that had not been written to the key.
func (dg *diagnoser) matchUnwrittenValue(o *Op) diagnosis {
	v := dg.observedContent(o)
	wroteIt := func(w *Op) bool { return w.writtenContent() == v || (v.unknown && w.writtenContent().found) }
	writers := xslices.Filter(dg.keyOps, func(w *Op) bool { return w.mayWrite() && wroteIt(w) })
	failed := xslices.Find(dg.rejectedWrites, wroteIt)
	switch {
	case !v.found || slices.ContainsFunc(writers, func(w *Op) bool { return w.Invoke <= o.Return }):
		return diagnosis{}
	case len(writers) > 0:
		return diagnosis{anomaly: anomaly.FromFuture, guarantee: durability, other: writers[0], wrong: o}
	case failed != nil:
		return diagnosis{anomaly: anomaly.AbortedRead, guarantee: atMostOnce, other: failed, wrong: o}
	}
	return diagnosis{
		anomaly:   anomaly.FromNowhere,
		guarantee: durability,
		other:     xslices.Find(dg.otherKeyWrites, wroteIt),
		wrong:     o,
	}
}

// matchLogRegression matches a response from an earlier log position than one that had returned
// before.
func (dg *diagnoser) matchLogRegression(o *Op) diagnosis {
	earlier := dg.laterInLog[slices.Index(dg.responses, o)]
	switch {
	case earlier == nil:
		return diagnosis{}
	case o.wrote(): // its entry precedes an acknowledged one, so the log has lost entries
		return diagnosis{anomaly: anomaly.LostWrite, guarantee: durability, other: earlier, wrong: o}
	default:
		return diagnoseStaleRead(earlier, o)
	}
}

// matchMissedWrite is like matchLogRegression, but matches only responses that miss a write to the
// key.
func (dg *diagnoser) matchMissedWrite(o *Op) diagnosis {
	d := dg.matchLogRegression(o)
	if d.other == nil || !d.other.wrote() || d.other.Key != dg.Key {
		return diagnosis{}
	}
	if d.other.writtenContent() == dg.observedContent(o) {
		return diagnosis{}
	}
	return d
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
	return diagnosis{anomaly: anomaly.StaleRead, guarantee: guarantee, other: earlier, wrong: o}
}

// matchLostUpdate matches the second of two conditional writes that replaced a value written only
// once.
func (dg *diagnoser) matchLostUpdate(o *Op) diagnosis {
	v := dg.observedContent(o)
	first := xslices.Find(dg.responses, func(r *Op) bool { return r.wrote() && dg.observedContent(r) == v })
	if !o.wrote() || first == o || !v.found || len(dg.writers(v)) != 1 {
		return diagnosis{}
	}
	return diagnosis{anomaly: anomaly.LostUpdate, guarantee: atomicCompare, other: first, wrong: o}
}

// matchWrongRefusal matches a conditional write that observed its expected value and did not swap.
func (dg *diagnoser) matchWrongRefusal(o *Op) diagnosis {
	if !o.Refused() || o.ReadUnknown || dg.observedContent(o) != o.expectedContent() {
		return diagnosis{}
	}
	return diagnosis{anomaly: anomaly.WrongRefusal, guarantee: atomicCompare, wrong: o}
}

// matchBlindRefusal matches a refusal without the current value, if it is the only one of the
// counterexample and the other operations are linearizable. In each of their orders, its condition
// held.
func (dg *diagnoser) matchBlindRefusal(o *Op) diagnosis {
	if !dg.shrunk || !o.ReadUnknown || !o.Refused() {
		return diagnosis{}
	}
	others := xslices.Filter(dg.weakenedOps(), func(other Op) bool { return !other.ReadUnknown })
	if len(others) != len(dg.Ops)-1 {
		return diagnosis{}
	}
	anySucceeded := slices.ContainsFunc(others, func(other Op) bool { return other.Outcome == Ok })
	if anySucceeded && Check(&History{Ops: others}, Options{Repeats: true}).Verdict != OK {
		return diagnosis{}
	}
	return diagnosis{anomaly: anomaly.WrongRefusal, guarantee: atomicCompare, wrong: o}
}

// hasDroppedCondition reports whether o is a swap of the counterexample whose condition the shrinker has
// dropped.
func (dg *diagnoser) hasDroppedCondition(o *Op) bool {
	for i, note := range dg.Notes {
		if dg.Ops[i].ID == o.ID {
			return note == droppedConditionNote
		}
	}
	return false
}

// weakenedOps returns the operations of a shrunk counterexample without the conditions and
// responses that the shrinker has dropped. The counterexample may lack the writes that explained
// those.
func (dg *diagnoser) weakenedOps() []Op {
	ops := slices.Clone(dg.Ops)
	for i, note := range dg.Notes {
		switch o := &ops[i]; note {
		case inProgressNote:
			o.Outcome = Unknown
		case droppedConditionNote:
			o.Expect = nil
			o.Swapped = false
			if o.Kind == CAD {
				o.Kind = Delete
			} else {
				o.Kind = Put
			}
		}
	}
	return ops
}

// matchMissingInLog matches a response that lacks the last write before its own log position.
func (dg *diagnoser) matchMissingInLog(o *Op) diagnosis {
	var last *Op
	for _, w := range dg.keyOps {
		precedes := w.wrote() && w.ID != o.ID && servedLater(o, w, true /* sameKey */)
		if precedes && (last == nil || servedLater(w, last, true /* sameKey */)) {
			last = w
		}
	}
	observed := dg.observedContent(o)
	if last == nil || o.ReadUnknown || last.writtenContent() == observed {
		return diagnosis{}
	}

	// A write without a known position may be the one that o observed.
	unplaced := func(w *Op) bool {
		return w.Invoke < o.Return && (w.Outcome == Unknown || (w.Region == 0 && w.Return > last.Invoke))
	}
	sources := dg.writers(observed)
	if slices.ContainsFunc(sources, unplaced) {
		return diagnosis{}
	}

	// The position shows that one replica has answered without the write, but not that it is gone.
	d := dg.diagnoseLostWrite(last, o)
	misses := xslices.Filter(dg.readers(observed), func(r *Op) bool {
		return r.Invoke > last.Return && !anyWriteBetween(sources, last, r)
	})
	followsMiss := func(w *Op) bool { return w.wrote() && w.Return > o.Invoke }
	// Only one node has been asked, or a later write has hidden what the others had.
	mayRemain := slices.ContainsFunc(dg.keyOps, followsMiss) ||
		(o.Store != 0 && !slices.ContainsFunc(misses, func(r *Op) bool { return r.Store != o.Store }))
	switch {
	case (d.anomaly != anomaly.LostWrite && d.anomaly != anomaly.Resurrected) || dg.excludesLag:
	case dg.newerStateSurvives(last, o):
		d.anomaly, d.guarantee = anomaly.StaleRead, linearizability
	case !o.wrote() && !slices.ContainsFunc(misses, (*Op).wrote) && mayRemain:
		d = diagnoseLostOrStale(last, o, misses)
	}
	return d
}

// diagnoseLostWrite returns the diagnosis of o missing the effect of w, which no other write can
// have replaced.
func (dg *diagnoser) diagnoseLostWrite(w, o *Op) diagnosis {
	d := diagnosis{anomaly: anomaly.LostWrite, guarantee: durability, other: w, wrong: o}
	present := dg.observedContent(o).found
	// Refused connections are common, so only a log position is reason to suspect a failed delete.
	failed := xslices.Find(dg.rejectedWrites, func(del *Op) bool {
		return del.Kind == Delete && del.Invoke < o.Return && del.Return > w.Invoke
	})
	if !present && failed != nil && o.Region != 0 {
		return diagnosis{anomaly: anomaly.AbortedRead, guarantee: atMostOnce, other: failed, wrong: o}
	}
	if !present && o.Kind == Scan {
		// The scan is incomplete, unless a later point read of the key also misses w.
		deletes := dg.writers(content{})
		alsoMisses := func(r *Op) bool {
			return r.Kind != Scan && r.Invoke > o.Return && !anyWriteBetween(deletes, w, r)
		}
		if !slices.ContainsFunc(dg.readers(content{}), alsoMisses) {
			return diagnosis{anomaly: anomaly.IncompleteScan, guarantee: completeScans, other: w, wrong: o}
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

// Violations of session guarantees. They only select a message.
const (
	divergentOrder   = "divergent order"
	nonMonotonicRead = "non-monotonic read"
	missedOwnWrite   = "missed own write"
)

// diagnoseSession diagnoses a violation of a weaker read level (see Reads). Real time does not
// constrain such reads.
func (dg *diagnoser) diagnoseSession() diagnosis {
	o := xslices.Find(dg.responses, func(o *Op) bool { return o.ID == dg.Wrong })
	if o == nil {
		return diagnosis{anomaly: anomaly.Contradiction}
	}
	if d := dg.matchUnwrittenValue(o); d.anomaly != "" {
		return d
	}

	// others holds the operations that contradict o, the latest first.
	others := xslices.Filter(dg.shown, func(r *Op) bool {
		return r != o && r.Outcome == Ok && dg.contentAfter(r) != dg.observedContent(o)
	})
	slices.Reverse(others)
	if r := xslices.Find(dg.responses, func(r *Op) bool { return isRead(r) && r.Client != o.Client }); r != nil {
		return diagnosis{anomaly: divergentOrder, other: r, wrong: o}
	}
	if r := xslices.Find(others, isRead); r != nil {
		return diagnosis{anomaly: nonMonotonicRead, other: r, wrong: o}
	}
	if w := xslices.Find(others, func(w *Op) bool { return w.Client == o.Client && w.wrote() }); w != nil {
		return diagnosis{anomaly: missedOwnWrite, other: w, wrong: o}
	}
	return diagnosis{anomaly: anomaly.Contradiction}
}
