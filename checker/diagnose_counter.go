package checker

import (
	"cmp"
	"slices"
	"strconv"

	"ordeal/internal/xslices"
)

// matchStaleCount matches the wrong read of a growing counter if it lacks acknowledged increments
// that were not lost. Increments have no identity, and one of unknown outcome can make up for a lost
// one. So a later read must count every increment that had been invoked, and the last read every
// increment that had been acknowledged.
func (dg *diagnoser) matchStaleCount(o, wrong *Op) diagnosis {
	increments := xslices.Filter(dg.keyOps, func(w *Op) bool { return w.Kind == Increment })
	onlyGrows := !slices.ContainsFunc(increments, func(w *Op) bool { return parseCount(w.Value) < 0 })
	if o != wrong || o.Kind != Get || !onlyGrows || parseCount(o.Read) < 0 {
		return diagnosis{}
	}

	acknowledgedBefore := func(r *Op) []*Op {
		return xslices.Filter(increments, func(w *Op) bool { return w.Outcome == Ok && w.Return < r.Invoke })
	}
	isShort := func(r *Op) bool { return parseCount(r.Read) < sumOfIncrements(acknowledgedBefore(r)) }
	isComplete := func(r *Op) bool {
		invoked := xslices.Filter(increments, func(w *Op) bool { return w.Invoke <= r.Return })
		return parseCount(r.Read) == sumOfIncrements(invoked)
	}
	later := xslices.Filter(dg.keyOps, func(r *Op) bool { return r.Kind == Get && r.Return > o.Return })
	if !isShort(o) || !slices.ContainsFunc(later, isComplete) {
		return diagnosis{}
	}
	byReturn := func(a, b *Op) int { return cmp.Compare(a.Return, b.Return) }
	if isShort(slices.MaxFunc(later, byReturn)) {
		return diagnosis{}
	}
	return diagnoseStaleRead(slices.MaxFunc(acknowledgedBefore(o), byReturn), o)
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
