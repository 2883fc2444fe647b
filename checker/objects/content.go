package objects

import (
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/world"
)

// element is a value that was put into a queue or a stack, which no other operation puts there.
type element struct {
	value string
	// put put it there, take took it out; take is nil if nobody is known to have done that.
	put, take *checker.Op
	// in and out are when it got there and when it left: between in.to and out.from it was certainly there.
	in, out span
}

type span struct{ from, to world.Time }

// certain says whether there was a time at which the element was certainly there. If not, it may have left as soon as
// it came.
func (e *element) certain() bool { return e.in.to < e.out.from }

// content is all that went through a queue or a stack.
type content struct {
	elements []element
	// empties are operations that found it empty.
	empties []*checker.Op
	// loose are the calls of operations that may have taken something out, nobody knows what. They are sorted.
	loose []world.Time
	// all is the first call of a drain of unknown outcome, which may have taken out any number; else Never.
	all world.Time
}

func isPut(o *checker.Op) bool { return o.Kind == checker.Enqueue || o.Kind == checker.Push }

// contentOf pairs what was put in with what was taken out. twice says that a value was put in more than once, which
// leaves open which of them was taken out.
func (k *keyed) contentOf() (c *content, wrong *finding, twice bool) {
	c = &content{all: checker.Never}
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
			c.all = min(c.all, o.Invoke)
		case o.Outcome == checker.Unknown:
			c.loose = append(c.loose, o.Invoke)
		default:
			for _, value := range taken(o) {
				i, known := at[value]
				if !known {
					return nil, k.fromNowhere(o, value), false
				}
				if wrong := c.elements[i].takenBy(o); wrong != nil {
					return nil, wrong, false
				}
			}
			if o.Kind == checker.Drain || !o.Found {
				c.empties = append(c.empties, o)
			}
		}
	}
	// What nobody took out, and may never have been there, was never missed.
	c.elements = slices.DeleteFunc(c.elements, func(e element) bool { return e.take == nil && e.put.Outcome == checker.Unknown })
	return c, nil, false
}

// taken is what an operation took out.
func taken(o *checker.Op) []string {
	switch {
	case o.Kind == checker.Drain:
		return o.Items
	case o.Found:
		return []string{o.Read}
	}
	return nil
}

func (k *keyed) fromNowhere(o *checker.Op, value string) *finding {
	for _, f := range k.failed {
		if isPut(f) && f.Value == value {
			return &finding{Message: fmt.Sprintf("%s: %q was taken out, although %s's %s had failed", told(o), value, f.Who(), f.Call()), Ops: []*checker.Op{f, o}}
		}
	}
	for _, l := range k.later {
		if isPut(l) && l.Value == value {
			return &finding{Message: fmt.Sprintf("%s: %q was taken out before %s's %s began at %s", told(o), value, l.Who(), l.Call(), checker.Clock(l.Invoke)), Ops: []*checker.Op{o, l}}
		}
	}
	return &finding{Message: fmt.Sprintf("%s: %q was taken out, and nobody had put it in", told(o), value), Ops: []*checker.Op{o}}
}

func (e *element) takenBy(o *checker.Op) *finding {
	switch {
	case e.take != nil:
		return &finding{Message: fmt.Sprintf("%s: %q was taken out twice, although it was put in once; the other was %s's %s", told(o), e.value, e.take.Who(), e.take.Call()),
			Ops: []*checker.Op{e.put, e.take, o}}
	case o.Return < e.put.Invoke:
		return &finding{Message: fmt.Sprintf("%s: %q was taken out before %s's %s began", told(o), e.value, e.put.Who(), e.put.Call()), Ops: []*checker.Op{o, e.put}}
	}
	e.take, e.out = o, span{o.Invoke, o.Return}
	return nil
}

// evidence is the operations of some elements.
func evidence(elements ...*element) []*checker.Op {
	var ops []*checker.Op
	for _, e := range elements {
		if ops = append(ops, e.put); e.take != nil {
			ops = append(ops, e.take)
		}
	}
	return ops
}
