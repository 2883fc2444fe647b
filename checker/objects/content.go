package objects

import (
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// If each value is inserted once, a removal identifies its insertion, and the history of a
// container reduces to one interval per value. An enqueue during [1, 3] and a dequeue of the same
// value during [7, 9] prove that the value was present throughout (3, 7). The rules for queues
// (queue.go) and stacks (stack.go) compare these intervals, and need no search.

// element is a value that exactly one operation inserted into a queue or a stack.
type element struct {
	value string
	// put inserted the element.
	put *checker.Op
	// take removed the element. It is nil if no operation is known to have removed it.
	take *checker.Op
	// in bounds the time of insertion.
	in span
	// out bounds the time of removal. Both ends are Never if take is nil. The element was certainly
	// present between in.to and out.from.
	out span
}

// span is a closed interval of time.
type span struct {
	from world.Time
	to   world.Time
}

// wasCertainlyPresent reports whether there was a time at which the element was certainly present.
// Otherwise it may have been removed immediately after its insertion.
func (e *element) wasCertainlyPresent() bool { return e.in.to < e.out.from }

// insertedBy returns the latest time at which the element can have been inserted.
func (e *element) insertedBy() world.Time { return e.in.to }

// wasRemoved reports whether an operation is known to have removed the element.
func (e *element) wasRemoved() bool { return e.take != nil }

// presence describes until when the element was certainly present.
func (e *element) presence() string {
	if e.take == nil {
		return "it had not been removed by then"
	}
	return fmt.Sprintf("%s's %s did not remove it until %s",
		e.take.ClientName(), e.take.Call(), checker.Clock(e.out.from))
}

// content holds all elements that passed through a queue or a stack.
type content struct {
	// elements is sorted by the invocation of the insertions.
	elements []*element
	// emptyReads holds the operations that found the container empty.
	emptyReads []*checker.Op
	// unknownRemovals holds the sorted invocation times of the operations that may have removed an
	// unknown element.
	unknownRemovals []world.Time
	// firstUnknownDrain is the invocation time of the first drain of unknown outcome, which may
	// have removed any number of elements, or Never.
	firstUnknownDrain world.Time
}

// matchElements matches insertions with removals. repeated reports that a value was inserted more
// than once, which makes the matching ambiguous.
func (k *keyHistory) matchElements() (c *content, wrong *violation, repeated bool) {
	c = &content{firstUnknownDrain: checker.Never}
	byValue := map[string]*element{}
	for _, o := range xslices.Filter(k.ops, isPut) {
		if byValue[o.Value] != nil {
			return nil, nil, true
		}
		e := &element{
			value: o.Value,
			put:   o,
			in:    span{from: o.Invoke, to: o.Return},
			out:   span{from: checker.Never, to: checker.Never},
		}
		if o.Outcome == checker.Unknown {
			e.in.to = checker.Never
		}
		c.elements = append(c.elements, e)
		byValue[o.Value] = e
	}

	for _, o := range k.ops {
		switch {
		case isPut(o):
		case o.Outcome == checker.Unknown && o.Kind == checker.Drain:
			c.firstUnknownDrain = min(c.firstUnknownDrain, o.Invoke)
		case o.Outcome == checker.Unknown:
			c.unknownRemovals = append(c.unknownRemovals, o.Invoke)
		default:
			for _, value := range removedValues(o) {
				e := byValue[value]
				if e == nil || o.Return < e.put.Invoke {
					return nil, k.unwritten(o, value), false
				}
				if e.take != nil {
					wrong = checker.NewViolation(o, evidence(e),
						": %q was inserted once but removed twice, also by %s", value, e.take)
					return nil, wrong, false
				}
				e.take = o
				e.out = span{from: o.Invoke, to: o.Return}
			}
			if o.Kind == checker.Drain || !o.Found {
				c.emptyReads = append(c.emptyReads, o)
			}
		}
	}

	// An element that was never removed and may never have been inserted is irrelevant.
	c.elements = slices.DeleteFunc(c.elements, func(e *element) bool {
		return e.take == nil && e.put.Outcome == checker.Unknown
	})
	return c, nil, false
}

// removedValues returns the values that o removed.
func removedValues(o *checker.Op) []string {
	switch {
	case o.Kind == checker.Drain:
		return o.Items
	case o.Found:
		return []string{o.Read}
	}
	return nil
}

// evidence returns the operations that inserted and removed the elements.
func evidence(elements ...*element) []*checker.Op {
	var ops []*checker.Op
	for _, e := range elements {
		ops = append(ops, e.put)
		if e.take != nil {
			ops = append(ops, e.take)
		}
	}
	return ops
}
