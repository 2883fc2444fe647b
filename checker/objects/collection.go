package objects

import (
	"slices"

	"ordeal/checker"
)

// collection is a list, a set or a counter: reads return all of it.
type collection struct {
	model func() Model[string]
	// chain is how elements can be seen to have come one after the other, if they can.
	chain order
}

// Collection says whether it is a list, a set or a counter.
func (o *Object) Collection() bool { return o.collection != nil }

// judge shows porcupine what it finds.
func (c *collection) judge(k *keyed) finding {
	k.collection = c
	if chain := newChain(k); chain != nil {
		if f := chain.judge(); f != nil {
			return *f
		}
		return finding{}
	}
	if c.chain == noOrder {
		if f := k.bounds(); f != nil {
			return *f
		}
	}
	return k.ordered()
}

// ordered searches for an order.
func (k *keyed) ordered() finding {
	m := k.collection.model()
	f := m.search(k.telling(), k.limits)
	if f.Message != "" {
		f.Confirmed = m.confirm(f.Ops, k.timeout)
	}
	return f
}

// telling leaves out writes of unknown outcome that say nothing. An element that no read has seen need never have been
// written: had it been before a read, that read would show it, unless it was removed in between, and then nobody missed
// it.
func (k *keyed) telling() []*checker.Op {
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
