package objects

import (
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"ordeal/checker"
)

// collection is a list, a set or a counter: reads return all of it.
type collection struct {
	make func() object
	// chain is how elements can be seen to have come one after the other, if they can.
	chain order
}

// Collection says whether it is a list, a set or a counter.
func (o *Object) Collection() bool { return o.collection != nil }

// judge shows porcupine what it finds.
func (c *collection) judge(k *keyed) finding {
	k.collection = c
	if chain := newChain(k); chain != nil {
		f := chain.judge()
		if f == nil {
			return finding{}
		}
		return finding{violation: f.violation(k.key), confirmed: c.confirm(f.projected(), k.timeout)}
	}
	if c.chain == noOrder {
		if f := k.bounds(); f != nil {
			return *f
		}
	}
	return k.ordered()
}

// compiled are the steps of operations.
type compiled []step

func (c compiled) step(state uint64, op int32) (uint64, bool) { return c[op](state) }
func (c compiled) full() bool                                 { return false }

// ordered searches for an order.
func (k *keyed) ordered() finding {
	ops, compile := k.telling(), k.collection.make()
	steps := make(compiled, len(ops))
	for i, o := range ops {
		steps[i] = compile(o)
	}
	f := k.explain(steps, ops)
	if f.wrong != "" {
		f.confirmed = k.collection.confirm(f.ops, k.timeout)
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

// confirm asks porcupine whether there is an order.
func (c *collection) confirm(ops []*checker.Op, timeout time.Duration) porcupine.CheckResult {
	compile := c.make()
	var all []porcupine.Operation
	for _, o := range ops {
		ret := o.Return
		if o.Outcome == checker.Unknown {
			ret = checker.Never
		}
		all = append(all, porcupine.Operation{Input: compile(o), Call: int64(o.Invoke), Return: int64(ret)})
	}
	return porcupine.CheckOperationsTimeout(porcupine.Model{
		Init: func() any { return uint64(0) },
		Step: func(state, input, _ any) (bool, any) {
			next, ok := input.(step)(state.(uint64))
			return ok, next
		},
	}, all, timeout)
}
