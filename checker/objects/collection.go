package objects

import (
	"slices"

	"ordeal/checker"
)

// collection is an object whose reads return its entire state: a list, a set or a counter.
type collection struct {
	model func() Model[string]
	// chain describes how reads reveal the order of the elements.
	chain order
}

// IsCollection reports whether o is a list, a set or a counter.
func (o *Object) IsCollection() bool { return o.collection != nil }

// check checks one collection. Porcupine confirms any violation.
func (c *collection) check(k *keyed) finding {
	k.collection = c
	if chain := newChain(k); chain != nil {
		if f := chain.check(); f != nil {
			return *f
		}
		return finding{}
	}
	if c.chain == noOrder {
		if f := k.checkCounterBounds(); f != nil {
			return *f
		}
	}
	return k.searchCollection()
}

// searchCollection searches for a linearization.
func (k *keyed) searchCollection() finding {
	m := k.collection.model()
	f := m.search(k.relevantOps(), k.limits)
	if f.Message != "" {
		f.Confirmed = m.confirm(f.Ops, k.timeout)
	}
	return f
}

// relevantOps returns the operations, omitting each insertion of unknown outcome whose element no
// read observed. Such an insertion can be assumed not to have happened. Had it happened, a later
// read would have observed the element unless the element was removed first, in which case the
// insertion makes no difference.
func (k *keyed) relevantOps() []*checker.Op {
	if k.collection.chain == noOrder {
		return k.ops
	}
	seen := map[string]bool{}
	for _, o := range k.ops {
		for _, item := range o.Items {
			seen[item] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(k.ops), func(o *checker.Op) bool {
		return o.Outcome == checker.Unknown && o.Kind != checker.Remove && !seen[o.Value]
	})
}
