package objects

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/world"
)

// findLIFOViolation decides whether unique values with known pushes and pops can form a stack. It returns nil
// if they can, and otherwise a subset that cannot. It needs no search, but applies three
// reductions, none of which changes the result:
//   - A value that need not have been present at any instant is dropped.
//   - At an instant at which no value was certainly present, the history splits in two.
//   - A value that may have been pushed before all others and popped after them is dropped.
//
// If none applies, the stack was never empty, yet no value can have been at its bottom.
func findLIFOViolation(elements []*element) []*element {
	elements = slices.DeleteFunc(slices.Clone(elements), func(e *element) bool { return !e.wasCertainlyPresent() })
	slices.SortStableFunc(elements, func(a, b *element) int { return cmp.Compare(a.in.to, b.in.to) })
	for parts := [][]*element{elements}; len(parts) > 0; {
		part := parts[len(parts)-1]
		if parts = parts[:len(parts)-1]; len(part) < 2 {
			continue
		}
		first, last, from := part[0].in.to, part[0].out.from, 0
		for i, e := range part {
			if i > 0 && e.in.to >= last { // the stack may have been empty
				parts, from = append(parts, part[from:i]), i
			}
			last = max(last, e.out.from)
		}
		rest := part[from:]
		if from == 0 {
			rest = slices.DeleteFunc(slices.Clone(part), func(e *element) bool { return e.in.from <= first && e.out.to >= last })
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
func (c *content) stackHint(codes codes) func(now string, o *checker.Op) bool {
	popped := slices.DeleteFunc(c.pointers(), func(e *element) bool { return e.take == nil || !e.wasCertainlyPresent() })
	slices.SortStableFunc(popped, func(a, b *element) int { return cmp.Compare(a.in.to, b.in.to) })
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
	earliest, latest, emptied := map[*checker.Op]world.Time{}, map[string]world.Time{wildcard: checker.Never}, checker.Beginning
	for i, e := range popped {
		earliest[e.put], latest[codes[e.value]] = gone(popped[i:], e.in.to, e.out.from), e.out.to
	}
	for _, o := range c.emptyReads {
		emptied = max(emptied, o.Invoke)
	}
	for _, e := range c.elements {
		if e.take == nil && gone(popped, checker.Beginning, max(e.in.from, emptied)) <= e.in.to {
			earliest[e.put] = checker.Never
		}
	}
	return func(now string, o *checker.Op) bool {
		for t, at := earliest[o], 0; isPut(o) && at < len(now); at += codeSize {
			if latest[now[at:at+codeSize]] < t {
				return false
			}
		}
		return o.Outcome == checker.Ok || strings.HasPrefix(now, wildcard)
	}
}

// checkLIFO returns a violation of the order of a stack, or nil. It ignores the values that a pop
// of unknown outcome may have taken.
func (c *content) checkLIFO() *finding {
	bad := findLIFOViolation(slices.DeleteFunc(c.pointers(), func(e *element) bool { return e.take == nil && len(c.unknownRemovals) > 0 }))
	if bad == nil {
		return nil
	}
	for size := len(bad) / 2; size > 0; size /= 2 {
		// drop the values that the violation does not need
		for at := 0; at < len(bad); at += size {
			if still := findLIFOViolation(slices.Concat(bad[:at], bad[min(len(bad), at+size):])); still != nil {
				bad, at = still, -size
			}
		}
	}
	if low, high := bad[0], bad[1]; len(bad) == 2 {
		return &finding{Ops: evidence(bad...), Message: fmt.Sprintf("%s: %q was removed, although %q was on top of it", describe(low.take), low.value, high.value)}
	}
	return &finding{Ops: evidence(bad...), Message: fmt.Sprintf("these %d values cannot have been popped in the reverse order of their pushes", len(bad))}
}
