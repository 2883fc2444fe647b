package checker

import (
	"cmp"
	"slices"
	"strconv"

	"ordeal/checker/anomaly"
	"ordeal/internal/xslices"
)

// matchStaleCount matches the wrong read of a growing counter if it lacks increments that had been
// acknowledged or read. Increments have no identity, and one of unknown outcome can make up for a lost
// one. So the read is certainly stale only if a later read counts every increment that had been invoked.
//
// If the last reads lack increments too, those are lost. That is the more serious anomaly, so the
// diagnosis then describes the first of those reads, even if the wrong read was merely stale.
func (dg *diagnoser) matchStaleCount(o, wrong *Op) diagnosis {
	increments := xslices.Filter(dg.keyOps, func(w *Op) bool { return w.Kind == Increment })
	onlyGrows := !slices.ContainsFunc(increments, func(w *Op) bool { return parseCount(w.Value) < 0 })
	if o != wrong || o.Kind != Get || !onlyGrows || parseCount(o.Read) < 0 {
		return diagnosis{}
	}

	acknowledgedBefore := func(r *Op) []*Op {
		return xslices.Filter(increments, func(w *Op) bool { return w.Outcome == Ok && w.Return < r.Invoke })
	}
	byReturn := func(a, b *Op) int { return cmp.Compare(a.Return, b.Return) }
	reads := xslices.Filter(dg.keyOps, (*Op).observes)
	// missedBy returns an earlier operation whose increments r lacks, or nil.
	missedBy := func(r *Op) *Op {
		count, acknowledged := parseCount(r.Read), acknowledgedBefore(r)
		if count < sumOfIncrements(acknowledged) {
			return slices.MaxFunc(acknowledged, byReturn)
		}
		earlier := xslices.Filter(reads, func(n *Op) bool { return n.Return < r.Invoke })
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
	isComplete := func(r *Op) bool {
		invoked := xslices.Filter(increments, func(w *Op) bool { return w.Invoke <= r.Return })
		return parseCount(r.Read) == sumOfIncrements(invoked)
	}
	missed := missedBy(o)
	later := xslices.Filter(reads, func(r *Op) bool { return r.Return > o.Return })
	// short holds the last reads as long as they lack increments, the last one first.
	var short []*Op
	for _, r := range slices.Backward(slices.SortedStableFunc(slices.Values(reads), byReturn)) {
		if missedBy(r) == nil {
			break
		}
		short = append(short, r)
	}
	switch {
	case missed == nil:
		return diagnosis{}
	case len(later) > 0 && len(short) > 0:
		first := short[len(short)-1]
		return diagnosis{anomaly: anomaly.LostWrite, guarantee: durability, other: missedBy(first), wrong: first}
	case slices.ContainsFunc(later, isComplete):
		return diagnoseStaleRead(missed, o)
	}
	// Later reads that are short of other increments are stale in their own right.
	misses := xslices.Filter(later, func(r *Op) bool { return parseCount(r.Read) <= parseCount(o.Read) })
	return diagnoseLostOrStale(missed, o, misses)
}

// parseCount returns the value of a counter or an increment, which is 0 for "". It returns -1 unless
// text is an unsigned 32-bit number, so that sums do not overflow.
func parseCount(text string) int64 {
	n, err := strconv.ParseUint(cmp.Or(text, "0"), 10, 32)
	if err != nil {
		return -1
	}
	return int64(n)
}

// sumOfIncrements returns the total of increments whose amounts parseCount accepts.
func sumOfIncrements(increments []*Op) (sum int64) {
	for _, w := range increments {
		sum += parseCount(w.Value)
	}
	return sum
}
