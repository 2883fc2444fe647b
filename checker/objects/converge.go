package objects

import (
	"fmt"
	"slices"
	"strconv"

	"ordeal/checker"
)

// Converged checks eventually consistent counters and sets. Every final read must reflect all
// acknowledged updates, and no update that was never attempted. All reads in h are treated as final
// reads. Unless marked is set, the replicas may not have had time to converge, so a missing update
// yields INCONCLUSIVE instead of FAIL. Converged returns an error if an operation is malformed.
func Converged(h checker.Operations, marked bool, opts checker.Options) (checker.Result, error) {
	return check(h, opts, (*checker.Op).Validate, func(k *keyed) finding {
		if !slices.ContainsFunc(k.ops, func(o *checker.Op) bool { return o.Kind == checker.Get }) {
			return finding{Inconclusive: true, UndecidedReason: "no read after the last write: nothing to check"}
		}
		checkKey := k.checkFinalSet
		if slices.ContainsFunc(k.ops, func(o *checker.Op) bool { return o.Kind == checker.Increment }) {
			checkKey = k.checkFinalCounter
		}
		never, late := checkKey()
		switch {
		case late.Message == "" || !marked && never.Message != "":
			return never
		case marked:
			return late // the missing update occurs first in the history
		}
		return finding{Inconclusive: true, UndecidedReason: late.Message + "; replicas may not have converged yet: mark the final reads with :final? true"}
	})
}

// sumsMax bounds the number of distinct sums of the increments of unknown outcome.
const sumsMax = 1 << 20

// checkFinalCounter checks the final reads of a counter, and returns two findings. The result late
// is the first wrong read that could be due to increments that have not propagated yet. The result
// never is the first wrong read that delayed propagation cannot explain; the check stops at that
// read.
func (k *keyed) checkFinalCounter() (never, late finding) {
	sure, sums := int64(0), map[int64]bool{0: true}
	low, high := int64(0), int64(0)
	for _, o := range k.ops {
		n, err := strconv.ParseInt(o.Value, 10, 64)
		if o.Kind == checker.Increment {
			low, high = low+min(n, 0), high+max(n, 0)
		}
		switch {
		case o.Kind != checker.Increment:
		case err != nil:
			return finding{UndecidedReason: fmt.Sprintf("%s: increment is not an integer", describe(o))}, late
		case o.Outcome == checker.Ok:
			sure += n
		default:
			more := map[int64]bool{}
			//tidy:maporder the result is a set
			for sum := range sums {
				more[sum], more[sum+n] = true, true
			}
			if sums = more; len(sums) > sumsMax {
				return finding{UndecidedReason: "too many increments with an unknown outcome"}, late
			}
		}
	}
	for _, o := range k.ops {
		read, err := strconv.ParseInt(o.Read, 10, 64)
		if o.Kind != checker.Get || err != nil && !o.Found && sums[-sure] {
			continue
		}
		if err != nil || !sums[read-sure] {
			f := finding{Wrong: o, Ops: []*checker.Op{o}, Message: fmt.Sprintf("%s: the acknowledged increments sum to %d", describe(o), sure)}
			if err != nil && o.Found || read < low || read > high {
				return f, late
			}
			if late.Message == "" {
				late = f
			}
		}
	}
	return never, late
}

// checkFinalSet checks a set, with the same results as checkFinalCounter. Removed elements are not required
// to be present, since the order of an add and a remove is unknown.
func (k *keyed) checkFinalSet() (never, late finding) {
	added, removed := map[string]*checker.Op{}, map[string]bool{}
	for _, o := range k.ops {
		switch {
		case o.Kind == checker.Remove:
			removed[o.Value] = true
		case o.Kind == checker.Add && (added[o.Value] == nil || o.Outcome == checker.Ok):
			added[o.Value] = o
		}
	}
	for _, o := range k.ops {
		if o.Kind != checker.Get {
			continue
		}
		has := map[string]bool{}
		for _, item := range o.Items {
			if has[item] = true; added[item] == nil {
				return finding{Wrong: o, Ops: []*checker.Op{o}, Message: fmt.Sprintf("%s: %q was never added", describe(o), item)}, late
			}
		}
		for _, a := range k.ops {
			if late.Message == "" && a.Kind == checker.Add && a.Outcome == checker.Ok && !removed[a.Value] && !has[a.Value] {
				late = finding{Wrong: o, Ops: []*checker.Op{a, o}, Message: fmt.Sprintf("%s: the final read is missing %q, which %s had added", describe(o), a.Value, a.ClientName())}
			}
		}
	}
	return never, late
}
