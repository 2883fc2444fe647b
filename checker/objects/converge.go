package objects

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"ordeal/checker"
	"ordeal/internal/xslices"
)

// Converged checks eventually consistent counters and sets. Every final read must reflect all
// acknowledged updates, and no update that was never attempted. All reads in h are treated as final
// reads. Unless marked is set, the replicas may not have had time to converge, so a missing update
// yields INCONCLUSIVE instead of FAIL. Converged returns an error if an operation is malformed.
func Converged(h checker.Operations, marked bool, opts checker.Options) (checker.Result, error) {
	return check(h, "", opts, (*checker.Op).Validate, func(k *keyed) *violation {
		if !slices.ContainsFunc(k.ops, isGet) {
			k.Lower(checker.INCONCLUSIVE, "no read after the last write: nothing to check")
			return nil
		}
		checkReads := k.checkFinalSet
		if slices.ContainsFunc(k.ops, isIncrement) {
			checkReads = k.checkFinalCounter
		}
		never, late := checkReads()
		if marked {
			return cmp.Or(late, never) // the missing update occurs first in the history
		}
		if never == nil && late != nil {
			k.Lower(checker.INCONCLUSIVE,
				"%s; replicas may not have converged yet: mark the final reads with :final? true", late.Message)
		}
		return never
	})
}

// sumsMax bounds the number of distinct sums of the increments of unknown outcome. Each such
// increment can double that number. Beyond the bound, the verdict is UNKNOWN.
const sumsMax = 1 << 20

// checkFinalCounter checks the final reads of a counter. The result late is the first wrong read
// that could be due to increments that have not propagated yet. The result never is the first wrong
// read that delayed propagation cannot explain; the check stops at that read. Either may be nil.
func (k *keyed) checkFinalCounter() (never, late *violation) {
	// sure is the sum of the acknowledged increments. Any subset of all increments has a sum
	// between low and high.
	var sure, low, high int64
	// sums holds the sum of each subset of the increments of unknown outcome.
	sums := map[int64]bool{0: true}
	for _, o := range xslices.Filter(k.ops, isIncrement) {
		n, err := strconv.ParseInt(o.Value, 10, 64)
		if err != nil {
			k.Lower(checker.UNKNOWN, "%s: increment is not an integer", o)
			return nil, nil
		}
		low += min(n, 0)
		high += max(n, 0)
		if o.Outcome == checker.Ok {
			sure += n
			continue
		}
		// The keys are copied, because the loop adds to the map.
		for _, sum := range slices.Sorted(maps.Keys(sums)) {
			sums[sum+n] = true
		}
		if len(sums) > sumsMax {
			k.Lower(checker.UNKNOWN, "too many increments with an unknown outcome")
			return nil, nil
		}
	}

	for _, o := range xslices.Filter(k.ops, isGet) {
		read, valid := counterValue(o)
		if valid && sums[read-sure] {
			// The read is the acknowledged sum plus some subset of the other increments.
			continue
		}
		v := checker.NewViolation(o, nil, ": the acknowledged increments sum to %d", sure)
		if !valid || read < low || read > high {
			return v, late
		}
		late = cmp.Or(late, v)
	}
	return nil, late
}

// checkFinalSet checks a set, with the same results as checkFinalCounter. Removed elements are not
// required to be present, since the order of an add and a remove is unknown.
func (k *keyed) checkFinalSet() (never, late *violation) {
	added := map[string]bool{}
	removed := map[string]bool{}
	for _, o := range k.ops {
		added[o.Value] = added[o.Value] || o.Kind == checker.Add
		removed[o.Value] = removed[o.Value] || o.Kind == checker.Remove
	}

	for _, o := range xslices.Filter(k.ops, isGet) {
		if i := slices.IndexFunc(o.Items, func(e string) bool { return !added[e] }); i >= 0 {
			return k.unwritten(o, o.Items[i]), late
		}
		present := elementSet(o)
		for _, a := range k.ops {
			required := a.Kind == checker.Add && a.Outcome == checker.Ok && !removed[a.Value]
			if late == nil && required && !present[a.Value] {
				late = checker.NewViolation(o, nil,
					": the final read is missing %q, although %s had been acknowledged", a.Value, a)
			}
		}
	}
	return nil, late
}
