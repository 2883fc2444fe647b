package objects

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"ordeal/checker"
	"ordeal/world"
)

// amountMax bounds the increments whose sums are compared, so that the sums do not overflow.
const amountMax = 1 << 40

// checkCounterBounds checks the reads of a counter that only grows. A read must be at least the sum of the
// increments acknowledged before its invocation, and at most the sum of those invoked before its
// return. This needs no search and yields a simple message. The result is nil if all reads are in
// range, which does not imply that the history is linearizable.
func (k *keyed) checkCounterBounds() *finding {
	var begun []*checker.Op
	for _, o := range k.ops {
		if o.Kind == checker.Get {
			continue
		}
		if n := parseValidatedInt(o.Value); n < 0 || n > amountMax {
			return nil
		}
		begun = append(begun, o) // sorted by invocation
	}
	acknowledged := completed(begun)
	most, least := prefixSums(begun), prefixSums(acknowledged)
	for _, o := range k.ops {
		n := int64(0)
		if o.Kind != checker.Get {
			continue
		}
		if o.Found {
			var err error
			if n, err = strconv.ParseInt(o.Read, 10, 64); err != nil {
				return nil // the search reports the invalid value
			}
		}
		done, _ := slices.BinarySearchFunc(acknowledged, o.Invoke, func(w *checker.Op, at world.Time) int { return cmp.Compare(w.Return, at) })
		if n < least[done] {
			return k.boundsViolation(acknowledged[:done], o, fmt.Sprintf(
				"although increments totaling %d had been acknowledged before %s", least[done], checker.Clock(o.Invoke)))
		}
		tried, _ := slices.BinarySearchFunc(begun, o.Return+1, func(w *checker.Op, at world.Time) int { return cmp.Compare(w.Invoke, at) })
		if n > most[tried] {
			return k.boundsViolation(begun[:tried], o, fmt.Sprintf(
				"although the increments invoked by %s total only %d", checker.Clock(o.Return), most[tried]))
		}
	}
	return nil
}

// parseValidatedInt parses a number that has been validated.
func parseValidatedInt(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// prefixSums returns the prefix sums of the increments.
func prefixSums(ops []*checker.Op) []int64 {
	all := make([]int64, len(ops)+1)
	for i, o := range ops {
		all[i+1] = all[i] + parseValidatedInt(o.Value)
	}
	return all
}

// boundsViolation returns the violation for a read that is outside the bounds set by increments.
func (k *keyed) boundsViolation(increments []*checker.Op, read *checker.Op, why string) *finding {
	const shown = 23
	ops, hidden := append(slices.Clone(increments), read), max(0, len(increments)-shown)
	if hidden > 0 {
		why += fmt.Sprintf("; %d more increments are not shown", hidden)
	}
	return &finding{Message: describe(read) + ", " + why, Ops: slices.Clone(ops[hidden:]), Confirmed: counterModel().confirm(ops, k.timeout)}
}
