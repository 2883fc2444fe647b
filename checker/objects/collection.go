package objects

import (
	"slices"
	"sort"
	"strconv"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/internal/xslices"
)

// A collection is an object whose reads return its entire state: a list, a set or a counter.
// Porcupine confirms its violations.

// checkList checks a list, whose reads return all appended elements in order.
func checkList(k *keyHistory) *violation { return k.checkElements(listModel(), true /* isList */) }

// checkSet checks a set, whose reads return the elements in any order.
func checkSet(k *keyHistory) *violation { return k.checkElements(setModel(), false /* isList */) }

// checkElements checks a list or a set. It uses the specialized check of a chain if newChain
// accepts the history, and otherwise a search.
func (k *keyHistory) checkElements(m Model[string], isList bool) *violation {
	if c := newChain(k, m, isList); c != nil {
		return c.check()
	}
	return k.searchCollection(m)
}

// searchCollection searches for a linearization. It omits each insertion of unknown outcome whose
// element no read observed. Had such an insertion happened, a later read would have observed the
// element unless the element was removed first, in which case the insertion makes no difference.
func (k *keyHistory) searchCollection(m Model[string]) *violation {
	if k.allowsStaleReads {
		k.MarkUndecided("stale reads cannot be checked if elements are repeated or removed")
		return nil
	}
	seen := elementSet(k.ops...)
	ops := xslices.Filter(k.ops, func(o *checker.Op) bool {
		return o.Outcome == checker.Ok || !isPut(o) || seen[o.Value]
	})
	wrong, invoked := m.firstWrong(k, ops)
	if wrong == nil {
		return nil
	}
	return m.confirm(k, noLinearization(wrong, invoked), invoked)
}

// elementSet returns the elements that the reads returned.
func elementSet(reads ...*checker.Op) map[string]bool {
	present := map[string]bool{}
	for _, r := range reads {
		for _, e := range r.Items {
			present[e] = true
		}
	}
	return present
}

// incrementMax bounds the increments whose sums are compared, so that the sums do not overflow.
const incrementMax = 1 << 40

// checkCounter checks a counter. If it only grows, a read must be at least the sum of the
// increments acknowledged before its invocation, and at most the sum of those invoked before its
// return. These bounds need no search and yield a simple message, but do not imply linearizability.
// If stale reads are allowed, a read needs only to be the sum of some increments that had been invoked.
func checkCounter(k *keyHistory) *violation {
	m := counterModel()
	checkFully := func() *violation { return k.searchCollection(m) }
	if k.allowsStaleReads {
		checkFully = k.checkSumOrigins
	}

	begun := xslices.Filter(k.ops, isIncrement)
	// The conversion to uint64 makes a negative amount exceed the limit too.
	outOfRange := func(o *checker.Op) bool { return uint64(parseValidatedInt(o.Value)) > incrementMax }
	if slices.ContainsFunc(begun, outOfRange) {
		return checkFully()
	}

	acknowledged := completed(begun)
	// upper[i] is the sum of the first i increments by invocation, and lower[i] the sum of the
	// first i acknowledged increments by return.
	upper := prefixSums(begun)
	lower := prefixSums(acknowledged)
	for _, o := range xslices.Filter(k.ops, isGet) {
		n, valid := counterValue(o)
		// The read must include acknowledged[:done], and can include only begun[:tried].
		done := sort.Search(len(acknowledged), func(i int) bool { return acknowledged[i].Return >= o.Invoke })
		tried := sort.Search(len(begun), func(i int) bool { return begun[i].Invoke > o.Return })
		switch {
		case !valid: // checkFully reports the value
		case n < lower[done] && !k.allowsStaleReads:
			v := checker.NewViolation(o, acknowledged[:done],
				", although increments totaling %d had been acknowledged before %s", lower[done], o.Invoke)
			return m.confirm(k, v, append(slices.Clone(acknowledged[:done]), o))
		case n > upper[tried]:
			v := checker.NewViolation(o, begun[:tried], ", although the increments invoked by %s total only %d",
				o.Return, upper[tried])
			return m.confirm(k, v.Named(anomaly.Overcount), append(slices.Clone(begun[:tried]), o))
		}
	}
	return checkFully()
}

// counterValue returns the number that a read of a counter returned. An absent counter reads as 0.
// valid is false if the value is not a 64-bit integer.
func counterValue(get *checker.Op) (n int64, valid bool) {
	if !get.Found {
		return 0, true
	}
	n, err := strconv.ParseInt(get.Read, 10, 64)
	return n, err == nil
}

// prefixSums returns the prefix sums of the increments. The result has len(ops)+1 elements and
// starts with 0.
func prefixSums(ops []*checker.Op) []int64 {
	all := make([]int64, len(ops)+1)
	for i, o := range ops {
		all[i+1] = all[i] + parseValidatedInt(o.Value)
	}
	return all
}
