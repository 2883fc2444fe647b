package objects

import (
	"maps"
	"slices"
	"strconv"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Converged checks eventually consistent counters and sets. A read may miss updates, but may
// reflect only those that were invoked before it returned. A final read, which isFinal selects
// among the successful ones after the last update, must also reflect all acknowledged updates.
// Unless marked is set, the replicas may not have had time to converge, so a missing update yields
// INCONCLUSIVE instead of FAIL.
//
// Converged returns an error if an operation is malformed.
func Converged(
	h checker.Operations, isFinal func(read *checker.Op) bool, marked bool, opts checker.Options,
) (checker.Result, error) {
	return check(h, "", opts, (*checker.Op).Validate, func(k *keyHistory) *violation {
		// The reads of a counter have a number, even if all its increments have failed.
		isCounter := slices.ContainsFunc(k.ops, func(o *checker.Op) bool { return isIncrement(o) || o.Read != "" })
		checkOrigins, checkReads := k.checkElementOrigins, k.checkFinalSet
		if isCounter {
			checkOrigins, checkReads = k.checkSumOrigins, k.checkFinalCounter
		}
		invented := checkOrigins()

		lastUpdate := checker.Beginning
		for _, o := range k.ops {
			if !isGet(o) && o.Outcome == checker.Ok {
				lastUpdate = max(lastUpdate, o.Return)
			}
		}
		k.ops = slices.DeleteFunc(k.ops, func(o *checker.Op) bool {
			return isGet(o) && (!isFinal(o) || o.Invoke < lastUpdate)
		})
		late := checkReads()
		switch {
		case invented != nil && late != nil && late.Wrong == invented.Wrong:
			return late // it has the more precise reason
		case invented != nil && late != nil && marked && isEarlier(late, invented):
			return late
		case invented != nil:
			return invented
		case !slices.ContainsFunc(k.ops, isGet):
			k.Lower(checker.INCONCLUSIVE, "no read after the last write: nothing to check")
		case late != nil && marked:
			return late
		case late != nil:
			k.Lower(checker.INCONCLUSIVE,
				"%s; replicas may not have converged yet: mark the final reads with :final? true", late.Message)
		}
		return nil
	})
}

// isEarlier reports whether the wrong result of one violation has preceded that of another.
func isEarlier(a, b *violation) bool {
	returned := func(v *violation) world.Time {
		return xslices.Find(v.Ops, func(o checker.Op) bool { return o.ID == v.Wrong }).Return
	}
	return returned(a) < returned(b)
}

// checkElementOrigins returns the first read of a set that no subset of the additions explains.
// Such a read has an element twice, or one whose addition had not been invoked.
func (k *keyHistory) checkElementOrigins() *violation {
	type origin struct {
		add *checker.Op
		// reader is the latest read that has returned the element.
		reader *checker.Op
	}
	origins := map[string]*origin{}
	for _, o := range slices.Backward(k.ops) {
		if o.Kind == checker.Add {
			origins[o.Value] = &origin{add: o}
		}
	}
	for _, o := range xslices.Filter(k.ops, isGet) {
		for _, element := range o.Items {
			from := origins[element]
			switch {
			case from == nil || from.add.Invoke > o.Return:
				return k.unwritten(o, element)
			case from.reader == o:
				v := checker.NewViolation(o, []*checker.Op{from.add}, ": a set cannot hold %q twice", element)
				return v.Named(anomaly.DuplicateWrite)
			}
			from.reader = o
		}
	}
	return nil
}

// partialSumsMax bounds the sums that checkSumOrigins remembers. Beyond it, a read needs only to
// lie between the smallest and the largest sum, and to be a multiple of the increments' common
// divisor.
const partialSumsMax = 1 << 10

// checkSumOrigins returns the first read of a counter that is not the sum of any subset of the
// increments that were invoked before it returned.
func (k *keyHistory) checkSumOrigins() *violation {
	increments := xslices.Filter(k.ops, isIncrement)
	pending := increments
	// The sums omit initial, which no read may miss. divisor is the greatest common divisor of the
	// others.
	sums := map[int64]bool{0: true}
	var initial, low, high, divisor int64
	for _, o := range completed(xslices.Filter(k.ops, isGet)) {
		for ; len(pending) > 0 && pending[0].Invoke <= o.Return; pending = pending[1:] {
			n, err := strconv.ParseInt(pending[0].Value, 10, 64)
			if err != nil {
				k.MarkUndecided("%s: increment is not an integer", pending[0])
				return nil
			}
			if pending[0].Client == checker.Start {
				initial += n
				continue
			}
			divisor = gcd(divisor, n)
			low += min(n, 0)
			high += max(n, 0)
			if len(sums) <= partialSumsMax {
				addToEach(sums, n)
			}
		}
		read, valid := counterValue(o)
		sum := read - initial
		invoked := increments[:len(increments)-len(pending)]
		switch {
		case !valid || sum < low || sum > high:
			return checker.NewViolation(o, invoked, ", although the increments invoked by %s allow only %d to %d",
				o.Return, initial+low, initial+high)
		case (len(sums) <= partialSumsMax && !sums[sum]) || (divisor != 0 && sum%divisor != 0):
			return checker.NewViolation(o, invoked, ", which is no sum of any of the increments invoked by %s",
				o.Return)
		}
	}
	return nil
}

// gcd returns the greatest common divisor of two numbers, with either sign.
func gcd(a, b int64) int64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// addToEach extends the sums of all subsets of some numbers by another number.
func addToEach(sums map[int64]bool, n int64) {
	// The keys are copied, because the loop adds to the map.
	for _, sum := range slices.Sorted(maps.Keys(sums)) {
		sums[sum+n] = true
	}
}

// sumsMax bounds the number of distinct sums of the increments of unknown outcome. Each such
// increment can double that number. Beyond the bound, the verdict is INCONCLUSIVE.
const sumsMax = 1 << 20

// checkFinalCounter returns the first final read of a counter that is not the sum of the
// acknowledged increments and of some of the others, or nil.
func (k *keyHistory) checkFinalCounter() *violation {
	// sure is the sum of the acknowledged increments.
	var sure int64
	// sums holds the sum of each subset of the increments of unknown outcome.
	sums := map[int64]bool{0: true}
	for _, o := range xslices.Filter(k.ops, isIncrement) {
		n, err := strconv.ParseInt(o.Value, 10, 64)
		if err != nil {
			k.MarkUndecided("%s: increment is not an integer", o)
			return nil
		}
		if o.Outcome == checker.Ok {
			sure += n
			continue
		}
		addToEach(sums, n)
		if len(sums) > sumsMax {
			k.MarkUndecided("too many increments with an unknown outcome")
			return nil
		}
	}

	for _, o := range xslices.Filter(k.ops, isGet) {
		if read, valid := counterValue(o); valid && !sums[read-sure] { // checkSumOrigins reports the others
			return checker.NewViolation(o, xslices.Filter(k.ops, isIncrement),
				": the acknowledged increments sum to %d", sure)
		}
	}
	return nil
}

// checkFinalSet returns the first final read of a set that lacks an acknowledged element, or nil.
// Removed elements are not required to be present, since the order of an add and a remove is
// unknown. But all final reads must agree on such an element, unless an update of it has an unknown
// outcome.
func (k *keyHistory) checkFinalSet() *violation {
	removed := map[string]bool{}
	uncertain := map[string]bool{}
	for _, o := range k.ops {
		removed[o.Value] = removed[o.Value] || o.Kind == checker.Remove
		uncertain[o.Value] = uncertain[o.Value] || o.Outcome != checker.Ok
	}

	reads := xslices.Filter(k.ops, isGet)
	for _, o := range reads {
		present := elementSet(o)
		inFirst := elementSet(reads[0])
		for _, a := range k.ops {
			if a.Kind == checker.Remove && !uncertain[a.Value] && present[a.Value] != inFirst[a.Value] {
				return checker.NewViolation(o, xslices.Filter(k.ops, func(u *checker.Op) bool { return u.Value == a.Value }),
					": the replicas have not converged, since %s differs in %q", reads[0], a.Value)
			}
			required := a.Kind == checker.Add && a.Outcome == checker.Ok && !removed[a.Value]
			if required && !present[a.Value] {
				return checker.NewViolation(o, nil,
					": the final read is missing %q, although %s had been acknowledged", a.Value, a)
			}
		}
	}
	return nil
}
