package objects

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/world"
)

// The history of a queue with unique values is linearizable if and only if:
//   - every dequeued value was enqueued, and is dequeued once (content.go);
//   - if one value was enqueued strictly before another, the other is not dequeued first
//     (checkFIFO);
//   - every operation that found the queue empty includes an instant at which no value was
//     certainly present (checkEmptyReads).
//
// A dequeue of unknown outcome can account for one value that must have left the queue but was
// never returned, provided that the dequeue was invoked before the value had to leave.

func checkQueue(k *keyed) finding {
	f := k.firstViolation((*keyed).checkQueueRules)
	if f.Message != "" && k.checkBagRules().Message == "" {
		f.Note = "no value was lost or dequeued twice; if the queue does not guarantee FIFO order, use -model=bag"
	}
	return f
}

func checkBag(k *keyed) finding   { return k.firstViolation((*keyed).checkBagRules) }
func checkStack(k *keyed) finding { return k.firstViolation((*keyed).checkStackRules) }

func (k *keyed) checkQueueRules() finding {
	return k.checkContainer(queueModel(), func(c *content) *finding { return cmp.Or(c.checkFIFO(), c.checkEmptyReads()) })
}

func (k *keyed) checkBagRules() finding {
	return k.checkContainer(bagModel(), (*content).checkEmptyReads)
}

// checkStackRules applies the rules of a bag, which scale to any size, and then checks the order. That
// requires a search if pops have unknown outcomes.
func (k *keyed) checkStackRules() finding {
	return k.checkContainer(stackModel(k.ops, codes{}), func(c *content) *finding {
		if f := cmp.Or(c.checkEmptyReads(), c.checkLIFO()); f != nil || len(c.unknownRemovals) == 0 {
			return f
		}
		// An overlapping push and pop of one value can take effect back to back in any state.
		keep := map[*checker.Op]bool{}
		for _, e := range c.elements {
			keep[e.put], keep[e.take] = e.wasCertainlyPresent(), e.wasCertainlyPresent()
		}
		ops := slices.DeleteFunc(slices.Clone(k.ops), func(o *checker.Op) bool { return (isPut(o) || o.Found) && !keep[o] })
		codes := codes{}
		m := stackModel(ops, codes)
		m.hint = c.stackHint(codes)
		return new(m.search(ops, k.limits))
	})
}

// checkContainer checks a queue, a bag or a stack. If all values are unique, it applies the rule
// function to the container's content. Otherwise it searches for a linearization under the model m.
func (k *keyed) checkContainer(m Model[string], rule func(*content) *finding) finding {
	c, wrong, twice := k.matchElements()
	if twice {
		return k.searchContainer(m, k.ops)
	} else if wrong != nil {
		return *wrong
	}
	return *cmp.Or(rule(c), &finding{})
}

// checkFIFO returns a violation if a value was dequeued ahead of an earlier one.
func (c *content) checkFIFO() *finding {
	byCall := c.pointers()
	slices.SortStableFunc(byCall, func(a, b *element) int { return cmp.Compare(a.in.from, b.in.from) })
	byIn := c.pointers()
	slices.SortStableFunc(byIn, func(a, b *element) int { return cmp.Compare(a.in.to, b.in.to) })
	var front *element // of the values enqueued earlier, the last to be dequeued
	n := 0
	for _, e := range byCall {
		for ; n < len(byIn) && byIn[n].in.to < e.in.from; n++ {
			if byIn[n].take != nil && (front == nil || byIn[n].out.from > front.out.from) {
				front = byIn[n]
			}
		}
		if e.take != nil && front != nil && e.out.to < front.out.from {
			return overtakeViolation(front, e)
		}
	}
	return c.checkNeverDequeued(byCall, byIn)
}

func overtakeViolation(front, e *element) *finding {
	f := &finding{Ops: evidence(front, e)}
	f.Message = fmt.Sprintf("%s: %q was removed, although %q was ahead of it: %s's %s had returned at %s, before %s's %s was invoked at %s",
		describe(e.take), e.value, front.value, front.put.ClientName(), front.put.Call(), checker.Clock(front.in.to), e.put.ClientName(), e.put.Call(), checker.Clock(e.in.from))
	if front.take != nil {
		f.Message += fmt.Sprintf("; %s's %s did not remove it until %s", front.take.ClientName(), front.take.Call(), checker.Clock(front.out.from))
	} else {
		f.Message += ", and it had not been removed by then"
	}
	return f
}

// checkNeverDequeued returns a violation if values were never dequeued although later ones were, and there are
// too few operations of unknown outcome to account for them.
func (c *content) checkNeverDequeued(byCall, byIn []*element) *finding {
	type must struct {
		leave *element
		// before is the value that was dequeued first among the values that were enqueued after the
		// element in the leave field.
		before *element
	}
	var all []must
	var first *element
	n := len(byCall) - 1
	for _, e := range slices.Backward(byIn) {
		for ; n >= 0 && byCall[n].in.from > e.in.to; n-- {
			if b := byCall[n]; b.take != nil && (first == nil || b.out.to < first.out.to) {
				first = b
			}
		}
		if e.take == nil && first != nil {
			all = append(all, must{e, first})
		}
	}
	slices.SortStableFunc(all, func(a, b must) int { return cmp.Compare(a.before.out.to, b.before.out.to) })
	for i, m := range all {
		if by := m.before.out.to; c.maxUnknownRemovals(by) <= i {
			return overtakeViolation(m.leave, m.before)
		}
	}
	return nil
}

// maxUnknownRemovals returns the maximum number of values removed by the operations of unknown outcome
// that were invoked by the given time.
func (c *content) maxUnknownRemovals(by world.Time) int {
	if c.firstUnknownDrain <= by {
		return len(c.elements)
	}
	n, _ := slices.BinarySearch(c.unknownRemovals, by+1)
	return n
}

func (c *content) pointers() []*element {
	all := make([]*element, len(c.elements))
	for i := range c.elements {
		all[i] = &c.elements[i]
	}
	return all
}

// checkEmptyReads returns a violation if an operation found the container empty although a value was present
// at every instant.
func (c *content) checkEmptyReads() *finding {
	if len(c.emptyReads) == 0 {
		return nil
	}
	// For the values that were removed, came holds the insertion times and left holds the removal
	// times. stayed holds the insertion times of the values that are not known to have been
	// removed.
	var came, left, stayed []world.Time
	for i := range c.elements {
		switch e := &c.elements[i]; {
		case e.out.from == checker.Never:
			stayed = append(stayed, e.in.to)
		case e.wasCertainlyPresent():
			came, left = append(came, e.in.to), append(left, e.out.from)
		}
	}
	slices.Sort(came)
	slices.Sort(left)
	slices.Sort(stayed)
	before := func(times []world.Time, t world.Time) int { n, _ := slices.BinarySearch(times, t); return n }
	nothing := func(t world.Time) bool {
		return before(came, t) == before(left, t+1) && before(stayed, t) <= c.maxUnknownRemovals(t)
	}
	// The container can become empty only when a value is removed.
	var moments []world.Time
	for _, t := range slices.Concat(left, c.unknownRemovals, []world.Time{c.firstUnknownDrain}) {
		if t != checker.Never && nothing(t) {
			moments = append(moments, t)
		}
	}
	slices.Sort(moments)
	for _, o := range c.emptyReads {
		next, _ := slices.BinarySearch(moments, o.Invoke)
		if !nothing(o.Invoke) && (next == len(moments) || moments[next] > o.Return) {
			return c.emptyReadViolation(o)
		}
	}
	return nil
}

// emptyReadViolation returns the violation for o, listing the values that were present while o found the
// container empty.
func (c *content) emptyReadViolation(o *checker.Op) *finding {
	var there []*element
	for _, e := range c.pointers() {
		if e.wasCertainlyPresent() && e.in.to <= o.Return && e.out.from >= o.Invoke {
			there = append(there, e)
		}
	}
	f := &finding{Ops: append(evidence(there...), o)}
	for _, e := range there {
		if e.in.to < o.Invoke && e.out.from > o.Return {
			f.Ops = append(evidence(e), o)
			f.Message = fmt.Sprintf("%s: found empty, although %q was present: %s's %s had returned at %s, ", describe(o), e.value, e.put.ClientName(), e.put.Call(), checker.Clock(e.in.to))
			if e.take == nil {
				f.Message += "and the value had not been removed by then"
			} else {
				f.Message += fmt.Sprintf("and %s's %s did not remove it until %s", e.take.ClientName(), e.take.Call(), checker.Clock(e.out.from))
			}
			return f
		}
	}
	f.Message = fmt.Sprintf("%s: found empty, although at least one of %d values was present throughout the operation", describe(o), len(there))
	return f
}
