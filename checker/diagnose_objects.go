package checker

import (
	"cmp"
	"slices"
	"strconv"

	"ordeal/checker/anomaly"
	"ordeal/internal/xslices"
)

// Lists, sets and counters have their own rules, because a response shows the effect of many writes
// at once.

// matchLostElement matches the wrong read of a list or set if it lacks an element that had been
// acknowledged or read. The read is stale if a later read has the element. The element is lost if a
// read without it has one that was added later. Otherwise the history allows both causes.
func (dg *diagnoser) matchLostElement(o, wrong *Op) diagnosis {
	earlier, element := dg.missedElement(o)
	if o != wrong || earlier == nil {
		return diagnosis{}
	}

	hasElement := func(r *Op) bool { return r.Return > o.Return && slices.Contains(r.Items, element) }
	if slices.ContainsFunc(dg.keyOps, hasElement) {
		return diagnoseStaleRead(earlier, o)
	}

	addedLater := map[string]bool{}
	for _, a := range dg.keyOps {
		addedLater[a.Value] = addedLater[a.Value] || (isInsertion(a) && a.Invoke > earlier.Return)
	}
	misses := xslices.Filter(dg.keyOps, func(r *Op) bool {
		return r.observes() && !slices.Contains(r.Items, element)
	})
	hasLater := func(r *Op) bool {
		return slices.ContainsFunc(r.Items, func(e string) bool { return addedLater[e] })
	}
	if slices.ContainsFunc(misses, hasLater) {
		return diagnosis{anomaly: anomaly.LostWrite, guarantee: durability, other: earlier, wrong: o}
	}
	return diagnoseLostOrStale(earlier, o, misses)
}

// isInsertion reports whether o adds an element to a list or a set.
func isInsertion(o *Op) bool { return o.Kind == Append || o.Kind == Add }

// missedElement returns an element that the read o lacks, and the operation of the counterexample
// that had inserted or read it before o was invoked. earlier is nil if there is no such element.
func (dg *diagnoser) missedElement(o *Op) (earlier *Op, element string) {
	isMissing := func(e string) bool { return !slices.Contains(o.Items, e) }
	before := xslices.Filter(dg.shown, func(n *Op) bool { return n.Outcome == Ok && n.Return < o.Invoke })
	for _, w := range before {
		if isInsertion(w) && w.wrote() && isMissing(w.Value) {
			return w, w.Value
		}
	}
	onlyGrows := !slices.ContainsFunc(dg.keyOps, func(n *Op) bool { return n.Kind != Get && !isInsertion(n) })
	for _, r := range before {
		if i := slices.IndexFunc(r.Items, isMissing); i >= 0 && onlyGrows {
			return r, r.Items[i]
		}
	}
	return nil, ""
}

// matchStaleCount matches the wrong read of a growing counter if it lacks increments that had been
// acknowledged or read. Increments have no identity, and one of unknown outcome can make up for a
// lost one. So the read is certainly stale only if a later read counts every increment that had
// been invoked.
//
// If the final reads lack increments too, those are lost. That is the more serious anomaly, so the
// diagnosis then describes the first of the last short reads, even if the wrong read was merely stale.
// If no final read has succeeded, the last response is as likely to be stale as any other.
func (dg *diagnoser) matchStaleCount(o, wrong *Op) diagnosis {
	c := counterHistory{
		increments: xslices.Filter(dg.keyOps, func(w *Op) bool { return w.Kind == Increment }),
		reads:      xslices.Filter(dg.keyOps, func(r *Op) bool { return r.observes() && parseCount(r.Read) >= 0 }),
	}
	onlyGrows := !slices.ContainsFunc(c.increments, func(w *Op) bool { return parseCount(w.Value) < 0 })
	if o != wrong || o.Kind != Get || !onlyGrows || parseCount(o.Read) < 0 {
		return diagnosis{}
	}
	missed := c.missedBy(o)
	if missed == nil {
		return diagnosis{}
	}

	later := xslices.Filter(c.reads, func(r *Op) bool { return r.Return > o.Return })
	hasFinalRead := slices.ContainsFunc(later, func(r *Op) bool { return r.Invoke >= dg.finalReadsStart })
	if r := c.firstOfLastShortReads(); r != nil && hasFinalRead {
		return diagnosis{anomaly: anomaly.LostWrite, guarantee: durability, other: c.missedBy(r), wrong: r}
	}
	if slices.ContainsFunc(later, c.isComplete) {
		return diagnoseStaleRead(missed, o)
	}
	// Later reads that are short of other increments are stale in their own right.
	misses := xslices.Filter(later, func(r *Op) bool { return parseCount(r.Read) <= parseCount(o.Read) })
	return diagnoseLostOrStale(missed, o, misses)
}

// counterHistory holds the operations on a counter that only grows.
type counterHistory struct {
	increments []*Op
	// reads holds the responses with a valid count.
	reads []*Op
}

// missedBy returns an earlier operation whose increments the read r lacks, or nil.
func (c counterHistory) missedBy(r *Op) *Op {
	count := parseCount(r.Read)
	precedes := func(o *Op) bool { return o.Outcome == Ok && o.Return < r.Invoke }
	acknowledged := xslices.Filter(c.increments, precedes)
	if count < sumOfIncrements(acknowledged) {
		return slices.MaxFunc(acknowledged, byReturn)
	}
	earlier := xslices.Filter(c.reads, precedes)
	if n := xslices.Find(earlier, func(n *Op) bool { return parseCount(n.Read) > count }); n != nil {
		return n
	}
	// An earlier read may count increments of unknown outcome, to which the later ones add.
	for _, n := range earlier {
		since := xslices.Filter(acknowledged, func(w *Op) bool { return w.Invoke > n.Return })
		if count < parseCount(n.Read)+sumOfIncrements(since) {
			return slices.MaxFunc(since, byReturn)
		}
	}
	return nil
}

// isComplete reports whether the read r counts every increment that had been invoked when it
// returned.
func (c counterHistory) isComplete(r *Op) bool {
	invoked := xslices.Filter(c.increments, func(w *Op) bool { return w.Invoke <= r.Return })
	return parseCount(r.Read) == sumOfIncrements(invoked)
}

// firstOfLastShortReads returns the earliest read from which on all reads lack increments. It
// returns nil if the last read lacks none.
func (c counterHistory) firstOfLastShortReads() (first *Op) {
	for _, r := range slices.Backward(slices.SortedStableFunc(slices.Values(c.reads), byReturn)) {
		if c.missedBy(r) == nil {
			break
		}
		first = r
	}
	return first
}

// parseCount returns the value of a counter or an increment, which is 0 for "". It returns -1
// unless text is an unsigned 32-bit number, so that sums do not overflow.
func parseCount(text string) int64 {
	n, err := strconv.ParseUint(cmp.Or(text, "0"), 10, 32)
	if err != nil {
		return -1
	}
	return int64(n)
}

// sumOfIncrements returns the total of increments whose amounts parseCount accepts.
func sumOfIncrements(increments []*Op) int64 {
	return xslices.Sum(increments, func(w *Op) int64 { return parseCount(w.Value) })
}
