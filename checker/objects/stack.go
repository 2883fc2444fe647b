package objects

import (
	"cmp"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/internal/ddmin"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// checkStack checks a LIFO stack, and returns the violation of the shortest failing prefix.
func checkStack(k *keyHistory) *violation { return k.firstViolation((*keyHistory).checkStackRules) }

// checkStackRules applies the rules of a bag, which scale to any size, and then checks the order.
// That requires a search if pops have unknown outcomes.
func (k *keyHistory) checkStackRules() *violation {
	return k.checkContainer(stackModel(k.ops, codes{}), func(c *content) *violation {
		if v := cmp.Or(c.checkEmptyReads(), c.checkLIFO()); v != nil || len(c.unknownRemovals) == 0 {
			return v
		}
		// An overlapping push and pop of one value can take effect back to back in any state.
		keep := map[*checker.Op]bool{}
		for _, e := range c.elements {
			keep[e.put] = e.wasCertainlyPresent()
			keep[e.take] = e.wasCertainlyPresent()
		}
		ops := xslices.Filter(k.ops, func(o *checker.Op) bool { return (!isPut(o) && !o.Found) || keep[o] })
		poppedCodes := codes{}
		m := stackModel(ops, poppedCodes)
		m.hint = c.stackHint(poppedCodes)
		return m.search(k, ops)
	})
}

// findLIFOViolation decides whether unique values with known pushes and pops can form a stack. It
// returns nil if they can, and otherwise a subset that cannot. It needs no search, but applies
// three reductions, none of which changes the result:
//   - A value that need not have been present at any instant is dropped.
//   - At an instant at which no value was certainly present, the history splits in two.
//   - A value that may have been pushed before all others and popped after them is dropped.
//
// If none applies, the stack was never empty, yet no value can have been at its bottom.
func findLIFOViolation(elements []*element) []*element {
	elements = sortedBy(xslices.Filter(elements, (*element).wasCertainlyPresent), (*element).insertedBy)
	parts := [][]*element{elements} // the parts that remain to be reduced
	for len(parts) > 0 {
		part := parts[len(parts)-1]
		parts = parts[:len(parts)-1]
		if len(part) < 2 {
			continue
		}
		// part is sorted by the latest time of insertion, so some value was present by first. last
		// grows to the latest time before which some value cannot have been popped.
		first := part[0].in.to
		last := part[0].out.from
		from := 0
		for i, e := range part {
			if i > 0 && e.in.to >= last { // the stack may have been empty
				parts = append(parts, part[from:i])
				from = i
			}
			last = max(last, e.out.from)
		}
		rest := part[from:]
		// If the part did not split, drop the values that may have been at the bottom throughout.
		if from == 0 {
			rest = slices.DeleteFunc(slices.Clone(part), func(e *element) bool {
				return e.in.from <= first && e.out.to >= last
			})
		}
		if len(rest) == len(part) {
			return part
		}
		parts = append(parts, rest)
	}
	return nil
}

// stackHint returns Model.hint for the search of a stack with unique values:
//   - A pushed value must be poppable before the deadline of each value below it. It cannot be
//     popped before the values that were certainly pushed onto it.
//   - A value that no pop returned stays on the stack if possible, to conserve pops of unknown
//     outcome.
//   - A pop of unknown outcome does not remove a value that another pop returned.
func (c *content) stackHint(poppedCodes codes) func(now string, o *checker.Op) bool {
	popped := xslices.Filter(c.elements, func(e *element) bool { return e.wasRemoved() && e.wasCertainlyPresent() })
	popped = sortedBy(popped, (*element).insertedBy)
	// gone returns the earliest time, at or after t, at which none of the values pushed after the
	// time since is certainly on the stack.
	gone := func(values []*element, since, t world.Time) world.Time {
		for i := 0; i < len(values) && values[i].in.to < t; i++ {
			if values[i].in.from > since {
				t = max(t, values[i].out.from)
			}
		}
		return t
	}

	// earliest holds the earliest time at which the value of each push can leave the stack.
	earliest := map[*checker.Op]world.Time{}
	// latest holds, by code, the time by which each value must have been popped.
	latest := map[string]world.Time{wildcard: checker.Never}
	for i, e := range popped {
		earliest[e.put] = gone(popped[i:], e.in.to, e.out.from)
		latest[poppedCodes[e.value]] = e.out.to
	}

	emptied := checker.Beginning // the latest invocation that found the stack empty
	for _, o := range c.emptyReads {
		emptied = max(emptied, o.Invoke)
	}
	for _, e := range c.elements {
		if e.take == nil && gone(popped, checker.Beginning, max(e.in.from, emptied)) <= e.in.to {
			earliest[e.put] = checker.Never
		}
	}
	return func(now string, o *checker.Op) bool {
		if isPut(o) {
			leaves := earliest[o]
			for at := 0; at < len(now); at += codeSize {
				if latest[now[at:at+codeSize]] < leaves {
					return false
				}
			}
		}
		return o.Outcome == checker.Ok || strings.HasPrefix(now, wildcard)
	}
}

// checkLIFO returns a violation of the order of a stack, or nil. It ignores the values that a pop
// of unknown outcome may have taken.
//
// The violation is minimized, so it shows only the values that are needed to prove it.
func (c *content) checkLIFO() *violation {
	known := xslices.Filter(c.elements, func(e *element) bool { return e.wasRemoved() || len(c.unknownRemovals) == 0 })
	bad := findLIFOViolation(known)
	if bad == nil {
		return nil
	}
	// Each candidate is replaced by its failing subset, or by nil if it has none. Minimize thus
	// receives only failing candidates, and needs no further test.
	failingRest := func(all []*element, from, to int) []*element {
		return findLIFOViolation(slices.Concat(all[:from], all[to:]))
	}
	bad = ddmin.Minimize(bad, failingRest, func([]*element) bool { return true })
	if len(bad) == 2 {
		return checker.NewViolation(bad[0].take, evidence(bad...), ": %q was removed, although %q was on top of it",
			bad[0].value, bad[1].value)
	}
	ops := completed(evidence(bad...))
	return checker.NewViolation(ops[len(ops)-1], evidence(bad...),
		": these %d values cannot have been popped in the reverse order of their pushes", len(bad))
}
