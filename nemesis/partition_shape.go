package nemesis

import (
	"time"

	"ordeal/nemesis/target"
	"ordeal/world"
)

// shapeKind is a partition topology other than a split into two groups.
type shapeKind uint8

// The partition topologies.
const (
	// shapeBridge has two groups and one store that reaches both.
	shapeBridge shapeKind = iota + 1
	// shapeRing connects each store only to its predecessor and successor in ID order.
	shapeRing
	// shapeFlap isolates and reconnects stores several times, and then leaves them isolated.
	shapeFlap
	// shapeSwizzle isolates stores one by one and reconnects all but the last in the same order,
	// like FoundationDB's swizzle-clogging.
	shapeSwizzle
)

// shapeFault partitions the stores according to a shapeKind. Clients and PD stay connected to all
// stores.
type shapeFault struct {
	Kind shapeKind
	// Mask selects the first group of a bridge, or the stores to swizzle.
	Mask uint64
	// Over selects the bridge store. It is an index into the stores, modulo their number.
	Over uint64
	// Nodes selects the stores that flap.
	Nodes Selector
	// Times is the number of flaps, from 1 to flapsMax.
	Times uint64
}

const (
	// flapInterval is the duration of each phase of a flap, and the interval between the steps of a
	// swizzle.
	flapInterval = 60 * time.Millisecond
	// flapsMax bounds shapeFault.Times, and thus the delay of the next fault.
	flapsMax = 10
)

// apply cuts the links. The fault takes effect only if messages are dropped.
func (f shapeFault) apply(p world.Proc, t target.Target) (Evidence, error) {
	switch f.Kind {
	case shapeBridge:
		return f.bridge(t)
	case shapeRing:
		return partitionRing(t)
	case shapeFlap:
		return f.flap(p, t)
	default:
		return f.swizzle(p, t)
	}
}

// bridge separates two groups of stores, and leaves all links of the bridge store intact.
func (f shapeFault) bridge(t target.Target) (Evidence, error) {
	all := everyStore.resolve(t)
	over := chooseNode(t, "Over", all, f.Over)
	first, second := splitByMask(f.Mask, all)
	first = without(first, []world.NodeID{over})
	second = without(second, []world.NodeID{over})
	if len(first) == 0 || len(second) == 0 {
		skipf("one side of the bridge is empty")
	}
	noteNodes(t, "Mask", first...)
	cutAll(t, first, second)
	return withoutEffect("%s | %s, bridged by %s", formatNodes(t, first), formatNodes(t, second), NameOf(t, over)), nil
}

// ringMin is the smallest number of stores for which a ring differs from a full mesh.
const ringMin = 4

// partitionRing cuts all links between stores that are not neighbors in ID order.
func partitionRing(t target.Target) (Evidence, error) {
	all := storesOf(t)
	n := len(all)
	if n < ringMin {
		skipf("a ring needs %d stores, but the cluster has %d", ringMin, n)
	}

	// Cut each store off from the later ones, except for its successor. The first store also keeps
	// its link to the last.
	cutAll(t, all[:1], all[2:n-1])
	for i := 1; i+2 < n; i++ {
		cutAll(t, all[i:i+1], all[i+2:])
	}
	return Evidence{Text: "each store is connected only to its two neighbors"}, nil
}

// flap returns with the stores isolated. They stay so until the fault is healed.
func (f shapeFault) flap(p world.Proc, t target.Target) (Evidence, error) {
	nodes := f.Nodes.resolve(t)
	others := without(storesOf(t), nodes)
	interval := timeScaleOf(t).scale(flapInterval)
	for i := range f.Times {
		if i > 0 {
			p.Sleep(interval)
			uncutAll(t, nodes, others)
			p.Sleep(interval)
		}
		cutAll(t, nodes, others)
	}
	return withoutEffect("%s isolated %d times", formatNodes(t, nodes), f.Times), nil
}

// swizzle returns with the last selected store still isolated.
func (f shapeFault) swizzle(p world.Proc, t target.Target) (Evidence, error) {
	nodes := Stores(f.Mask).resolve(t)
	interval := timeScaleOf(t).scale(flapInterval)
	for _, n := range nodes {
		cutAll(t, []world.NodeID{n}, storesOf(t))
		p.Sleep(interval)
	}
	for i, n := range nodes[:len(nodes)-1] {
		// Stores that are reconnected later stay cut off from this one.
		back := without(storesOf(t), nodes[i+1:])
		uncutAll(t, []world.NodeID{n}, back)
		p.Sleep(interval)
	}
	return withoutEffect("%s isolated one at a time", formatNodes(t, nodes)), nil
}

// randomShape returns a random partition that is not a split into two groups.
func randomShape(g *generator) Fault {
	ring := weighted(1, shapeRing)
	if g.stores < ringMin {
		ring.weight = 0
	}
	f := shapeFault{Kind: choose(g, weighted(2, shapeBridge), ring, weighted(2, shapeFlap), weighted(1, shapeSwizzle))}
	switch f.Kind {
	case shapeBridge:
		f.Mask = g.mask(g.stores)
		f.Over = g.rng.Uint64N(uint64(g.stores))
	case shapeFlap:
		f.Nodes = g.store()
		f.Times = g.between(2, flapsMax)
		f.Nodes = g.maybeLeader(2, f.Nodes)
	case shapeSwizzle:
		f.Mask = g.mask(g.stores)
	}
	return f
}
