package objects

import (
	"cmp"
	"slices"

	"ordeal/checker"
	"ordeal/internal/xslices"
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

// checkQueue checks a FIFO queue. If only the order is wrong, it suggests the model of a bag.
func checkQueue(k *keyHistory) *violation {
	v := k.firstViolation((*keyHistory).checkQueueRules)
	if v != nil && k.truncateAt(checker.Never).checkBagRules() == nil {
		k.Lower(checker.OK,
			"no value was lost or dequeued twice; if the queue does not guarantee FIFO order, use -model=bag")
	}
	return v
}

// checkBag checks an unordered queue, and returns the violation of the shortest failing prefix.
func checkBag(k *keyHistory) *violation { return k.firstViolation((*keyHistory).checkBagRules) }

// checkQueueRules checks the order and the empty reads of a queue. Unlike checkQueue, it returns
// any violation, not necessarily the earliest.
func (k *keyHistory) checkQueueRules() *violation {
	return k.checkContainer(queueModel(), func(c *content) *violation {
		return cmp.Or(c.checkFIFO(), c.checkEmptyReads())
	})
}

// checkBagRules is like checkQueueRules without the order.
func (k *keyHistory) checkBagRules() *violation {
	return k.checkContainer(bagModel(), (*content).checkEmptyReads)
}

// checkContainer checks a queue, a bag or a stack. If all values are unique, it applies the rule
// function to the container's content. Otherwise it searches for a linearization under the model m.
func (k *keyHistory) checkContainer(m Model[string], rule func(*content) *violation) *violation {
	c, wrong, repeated := k.matchElements()
	if repeated {
		return k.searchContainer(m)
	}
	if wrong != nil {
		return wrong
	}
	return rule(c)
}

// checkFIFO returns a violation if a value was dequeued ahead of an earlier one. It needs no
// search, and takes O(n log n) time.
func (c *content) checkFIFO() *violation {
	removed := xslices.Filter(c.elements, (*element).wasRemoved)
	earlier := sortedBy(removed, (*element).insertedBy)
	var front *element // of the values enqueued earlier, the last to be dequeued
	for _, e := range removed {
		for ; len(earlier) > 0 && earlier[0].in.to < e.in.from; earlier = earlier[1:] {
			if front == nil || earlier[0].out.from > front.out.from {
				front = earlier[0]
			}
		}
		if front != nil && e.out.to < front.out.from {
			return overtakeViolation(front, e)
		}
	}

	// A value that was never returned must have left before any later value was dequeued, and each
	// such value needs its own operation of unknown outcome.
	unreturned := xslices.Filter(c.elements, func(e *element) bool { return !e.wasRemoved() })
	unreturned = sortedBy(unreturned, (*element).insertedBy)
	for _, e := range sortedBy(removed, func(e *element) world.Time { return e.out.to }) {
		if n := c.maxUnknownRemovals(e.out.to); n < len(unreturned) && unreturned[n].in.to < e.in.from {
			return overtakeViolation(unreturned[n], e)
		}
	}
	return nil
}

// overtakeViolation returns the violation that e was dequeued while front was still ahead of it.
func overtakeViolation(front, e *element) *violation {
	return checker.NewViolation(e.take, evidence(front),
		": %q was removed, although %q was ahead of it: %s had returned at %s, before %s was invoked at %s, and %s",
		e.value, front.value, front.put, front.in.to, e.put, e.in.from, front.presence())
}

// maxUnknownRemovals returns the maximum number of values removed by the operations of unknown
// outcome that were invoked by the given time. A dequeue removes at most one value, but a drain may
// remove all of them.
func (c *content) maxUnknownRemovals(deadline world.Time) int {
	if c.firstUnknownDrain <= deadline {
		return len(c.elements)
	}
	n, _ := slices.BinarySearch(c.unknownRemovals, deadline+1)
	return n
}

// checkEmptyReads returns a violation if an operation found the container empty although a value
// was present at every instant.
//
// The instants that it tests are the operation's invocation and the removals during the operation.
func (c *content) checkEmptyReads() *violation {
	if len(c.emptyReads) == 0 {
		return nil
	}
	// For the values that were removed, came holds the insertion times and left holds the removal
	// times. stayed holds the insertion times of the values that are not known to have been
	// removed.
	var came, left, stayed []world.Time
	for _, e := range c.elements {
		switch {
		case e.out.from == checker.Never:
			stayed = append(stayed, e.in.to)
		case e.wasCertainlyPresent():
			came = append(came, e.in.to)
			left = append(left, e.out.from)
		}
	}

	slices.Sort(came)
	slices.Sort(left)
	slices.Sort(stayed)
	// before counts the sorted times that are earlier than t.
	before := func(times []world.Time, t world.Time) int {
		n, _ := slices.BinarySearch(times, t)
		return n
	}

	// mayBeEmpty reports whether the container may have been empty at t.
	mayBeEmpty := func(t world.Time) bool {
		return before(came, t) == before(left, t+1) && before(stayed, t) <= c.maxUnknownRemovals(t)
	}
	// The container can become empty only when a value is removed.
	removals := slices.Concat(left, c.unknownRemovals, []world.Time{c.firstUnknownDrain})
	emptyTimes := xslices.Filter(removals, func(t world.Time) bool { return t != checker.Never && mayBeEmpty(t) })
	slices.Sort(emptyTimes)
	for _, o := range c.emptyReads {
		next, _ := slices.BinarySearch(emptyTimes, o.Invoke)
		if !mayBeEmpty(o.Invoke) && (next == len(emptyTimes) || emptyTimes[next] > o.Return) {
			return c.emptyReadViolation(o)
		}
	}
	return nil
}

// emptyReadViolation returns the violation for o, listing the values that were present while o
// found the container empty. It prefers a single value that was present throughout, which is the
// simplest proof.
func (c *content) emptyReadViolation(o *checker.Op) *violation {
	present := xslices.Filter(c.elements, func(e *element) bool {
		return e.wasCertainlyPresent() && e.in.to <= o.Return && e.out.from >= o.Invoke
	})
	throughout := func(e *element) bool { return e.in.to < o.Invoke && e.out.from > o.Return }
	if e := xslices.Find(present, throughout); e != nil {
		return checker.NewViolation(o, evidence(e),
			": found empty, although %q was present: %s had returned at %s, and %s",
			e.value, e.put, e.in.to, e.presence())
	}
	return checker.NewViolation(o, evidence(present...),
		": found empty, although at least one of %d values was present throughout the operation", len(present))
}
