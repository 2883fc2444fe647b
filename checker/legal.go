package checker

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/internal/xslices"
)

// Each candidate for a legal response costs one check of its key. Beyond these bounds, the legal
// responses remain unknown, because a partial list would mislead.
const (
	legalCandidatesMax = 24
	legalOpsMax        = 50_000
)

// legalResponses returns Violation.Legal.
//
// A response of a register is legal if the history of its key, as known when the response arrived,
// would be linearizable with it. The counterexample cannot decide that, since it omits concurrent
// writes.
func (dg *diagnoser) legalResponses(wrong *Op) []string {
	if dg.isObject {
		return dg.legalResultOfObject(wrong)
	}
	if !dg.shrunk || dg.Check != checkLinear || wrong.ReadUnknown || len(dg.keyOps) > legalOpsMax {
		return nil
	}
	known := dg.knownAt(wrong)
	if legal := dg.tryResponses(wrong, known); len(legal) > 0 {
		return legal
	}
	// No response is legal if another read has returned the same wrong content, so omit such reads.
	isAlike := func(o Op) bool {
		return o.observes() && !o.wrote() && dg.observedContent(&o) == dg.observedContent(wrong)
	}
	return dg.tryResponses(wrong, slices.DeleteFunc(known, isAlike))
}

// knownAt returns the other operations on the key, without the responses that followed that of
// wrong.
func (dg *diagnoser) knownAt(wrong *Op) (known []Op) {
	for _, o := range dg.keyOps {
		returnedLater := o.Return > wrong.Return
		if o.ID == wrong.ID || o.Invoke > wrong.Return || (returnedLater && !o.mayWrite()) {
			continue
		}
		op := *o
		switch {
		case returnedLater:
			op.Outcome = Unknown
			op.Return = Never
			op.Swapped = false
		case o.Kind == Scan:
			op = dg.observing(o, dg.observedContent(o))
		}
		known = append(known, op)
	}
	return known
}

// observing returns the operation that o would be if it had found c. A scan becomes a get of the
// key.
func (dg *diagnoser) observing(o *Op, c content) Op {
	op := Op{
		ID:      o.ID,
		Client:  o.Client,
		Kind:    Get,
		Key:     dg.Key,
		Invoke:  o.Invoke,
		Return:  o.Return,
		Outcome: Ok,
	}
	if o.isConditional() {
		op.Kind = o.Kind
		op.Value = o.Value
		op.Expect = o.Expect
		op.Swapped = c == o.expectedContent()
	}
	if !op.Swapped {
		op.Found = c.found
		op.Read = c.value
	}
	return op
}

// tryResponses returns the responses of wrong with which the known operations are linearizable. It
// returns nil if any is undecided, or if the actual response is among them.
func (dg *diagnoser) tryResponses(wrong *Op, known []Op) (legal []string) {
	candidates := candidateContents(wrong, known)
	if len(candidates) > legalCandidatesMax {
		return nil
	}
	for _, c := range candidates {
		op := dg.observing(wrong, c)
		switch result := checkRegister(append(slices.Clone(known), op)); {
		case result == keyNotLinearizable:
		case result != keyLinearizable || c == dg.observedContent(wrong):
			return nil
		case wrong.Kind == Scan && len(legal) == 0:
			legal = append(legal, dg.formatContent(c)) // the first one names the key
		default:
			legal = append(legal, op.Response())
		}
	}
	return legal
}

// candidateContents returns the absence of the key, and the contents that were not certainly
// overwritten when wrong was invoked. Those of acknowledged writes come first.
func candidateContents(wrong *Op, known []Op) []content {
	overwritten := Beginning
	for i := range known {
		if w := &known[i]; w.wrote() && w.Return < wrong.Invoke {
			overwritten = max(overwritten, w.Invoke)
		}
	}
	writes := xslices.Filter(known, func(w Op) bool {
		return w.mayWrite() && w.latestEffectTime() >= overwritten
	})
	slices.SortStableFunc(writes, func(a, b Op) int {
		return cmp.Or(cmp.Compare(a.latestEffectTime(), b.latestEffectTime()), cmp.Compare(b.Invoke, a.Invoke))
	})
	var candidates []content
	written := xslices.Map(writes, func(w Op) content { return w.writtenContent() })
	for _, c := range append(written, content{}) {
		if !slices.Contains(candidates, c) {
			candidates = append(candidates, c)
		}
	}
	return candidates
}

// checkRegister checks the operations of one key within narrow limits. It sorts them.
func checkRegister(ops []Op) keyResult {
	slices.SortStableFunc(ops, byInvocation)
	h := &History{Ops: ops}
	s := splitRegisters(h)
	if s.malformed != nil || len(s.keys) != 1 {
		return undecided
	}
	l := loader{h: h}
	steps, values := l.load(s.keys[0])
	kc := keyChecker{engine: Auto, repeats: true, useNarrowLimits: true}
	return kc.checkKey(steps, len(values))
}

// legalResultOfObject returns the condition that a wrong read of a growing list, set or counter has
// failed to meet, or nil. Such objects have too many legal results to list.
func (dg *diagnoser) legalResultOfObject(wrong *Op) []string {
	mayShrink := func(o *Op) bool {
		return o.Kind != Get && !isInsertion(o) && (o.Kind != Increment || parseCount(o.Value) < 0)
	}
	if wrong.Kind != Get || slices.ContainsFunc(dg.keyOps, mayShrink) {
		return nil
	}
	if source, element := dg.missedElement(wrong); source != nil {
		return []string{"a result with " + quote(element)}
	}
	isCounted := func(w *Op) bool { return w.Kind == Increment && w.Outcome == Ok && w.Return < wrong.Invoke }
	least := sumOfIncrements(xslices.Filter(dg.keyOps, isCounted))
	if count := parseCount(wrong.Read); count >= 0 && count < least {
		return []string{fmt.Sprintf("at least %d", least)}
	}
	return nil
}
