package objects

import (
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/world"
)

// element is a value that exactly one operation inserted into a queue or a stack.
type element struct {
	value string
	// put inserted the element, and take removed it. take is nil if no operation is known to have
	// removed it.
	put, take *checker.Op
	// in and out bound the times of insertion and removal. The element was certainly present
	// between in.to and out.from.
	in, out span
}

type span struct{ from, to world.Time }

// wasCertainlyPresent reports whether there was a time at which the element was certainly present. Otherwise it
// may have been removed immediately after its insertion.
func (e *element) wasCertainlyPresent() bool { return e.in.to < e.out.from }

// content holds all elements that passed through a queue or a stack.
type content struct {
	elements []element
	// emptyReads holds the operations that found the container empty.
	emptyReads []*checker.Op
	// unknownRemovals holds the sorted invocation times of the operations that may have removed an unknown
	// element.
	unknownRemovals []world.Time
	// firstUnknownDrain is the invocation time of the first drain of unknown outcome, which may have removed any
	// number of elements, or Never.
	firstUnknownDrain world.Time
}

func isPut(o *checker.Op) bool { return o.Kind == checker.Enqueue || o.Kind == checker.Push }

// matchElements matches insertions with removals. twice reports that a value was inserted more than
// once, which makes the matching ambiguous.
func (k *keyed) matchElements() (c *content, wrong *finding, twice bool) {
	c = &content{firstUnknownDrain: checker.Never}
	at := map[string]int{}
	for _, o := range k.ops {
		if !isPut(o) {
			continue
		}
		if _, known := at[o.Value]; known {
			return nil, nil, true
		}
		at[o.Value] = len(c.elements)
		e := element{value: o.Value, put: o, in: span{o.Invoke, o.Return}, out: span{checker.Never, checker.Never}}
		if o.Outcome == checker.Unknown {
			e.in.to = checker.Never
		}
		c.elements = append(c.elements, e)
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
				i, known := at[value]
				if !known {
					return nil, k.unknownValueViolation(o, value), false
				}
				if wrong := c.elements[i].recordRemoval(o); wrong != nil {
					return nil, wrong, false
				}
			}
			if o.Kind == checker.Drain || !o.Found {
				c.emptyReads = append(c.emptyReads, o)
			}
		}
	}
	// An element that was never removed and may never have been inserted is irrelevant.
	c.elements = slices.DeleteFunc(c.elements, func(e element) bool { return e.take == nil && e.put.Outcome == checker.Unknown })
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

func (k *keyed) unknownValueViolation(o *checker.Op, value string) *finding {
	for _, f := range k.failed {
		if isPut(f) && f.Value == value {
			return &finding{Message: fmt.Sprintf("%s: %q was removed, although %s's %s had failed", describe(o), value, f.ClientName(), f.Call()), Ops: []*checker.Op{f, o}}
		}
	}
	for _, l := range k.later {
		if isPut(l) && l.Value == value {
			return &finding{Message: fmt.Sprintf("%s: %q was removed before %s's %s was invoked at %s", describe(o), value, l.ClientName(), l.Call(), checker.Clock(l.Invoke)), Ops: []*checker.Op{o, l}}
		}
	}
	return &finding{Message: fmt.Sprintf("%s: %q was removed but never inserted", describe(o), value), Ops: []*checker.Op{o}}
}

func (e *element) recordRemoval(o *checker.Op) *finding {
	switch {
	case e.take != nil:
		return &finding{Message: fmt.Sprintf("%s: %q was inserted once but removed twice, also by %s's %s", describe(o), e.value, e.take.ClientName(), e.take.Call()),
			Ops: []*checker.Op{e.put, e.take, o}}
	case o.Return < e.put.Invoke:
		return &finding{Message: fmt.Sprintf("%s: %q was removed before %s's %s was invoked", describe(o), e.value, e.put.ClientName(), e.put.Call()), Ops: []*checker.Op{o, e.put}}
	}
	e.take, e.out = o, span{o.Invoke, o.Return}
	return nil
}

// evidence returns the operations that inserted and removed the elements.
func evidence(elements ...*element) []*checker.Op {
	var ops []*checker.Op
	for _, e := range elements {
		if ops = append(ops, e.put); e.take != nil {
			ops = append(ops, e.take)
		}
	}
	return ops
}
