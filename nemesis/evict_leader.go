package nemesis

import (
	"fmt"
	"slices"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var evictions = Variant{
	Name:      "transfer-leader/evict",
	About:     "all leaders are temporarily evicted from a store",
	weight:    1,
	busy:      200 * time.Millisecond,
	storesMin: 2,
	needs:     []requirement{needPDOperators},
	generate:  randomEvictLeader,
	lasts:     true,
	forms: []form{{
		text:      "evict-leader {Nodes}",
		prototype: evictLeader{},
		about:     "PD moves all leaders off the store and assigns it no new ones",
		step:      "makes {Service} move all leaders off {Nodes}",
	}},
}

// evictLeader instructs PD to move all leaders off a store, as operators do before an upgrade.
// Until the fault ends, leader balancing must not move any leader to that store.
type evictLeader struct {
	// Nodes selects the store: the first selected one that is not being decommissioned.
	Nodes Selector
}

// apply sends the request to PD. PD's acceptance counts as the effect.
func (f evictLeader) apply(p world.Proc, t target.Target) (Evidence, error) {
	store := f.Nodes.resolveInService(t)
	led := countRegions(t, func(r target.Region) bool { return r.Leader == store })
	enterEviction(t, store) // PD may accept a request whose response is lost
	err := retryChange(p, func() error { return capability[target.PDOperators](t).EvictLeaders(p, store) })
	if err != nil {
		return Evidence{}, fmt.Errorf("evict leaders from %s: %w", NameOf(t, store), err)
	}
	return withEffect("evicting leaders from %s, which led %s", NameOf(t, store), Plural(led, "region")), nil
}

// enterEviction arranges for the eviction of a store to end with the last fault that has requested it.
func enterEviction(t target.Target, store world.NodeID) {
	tb := rowOf(t).table
	tb.locked(func() { tb.evicted = xslices.SortedSet(append(tb.evicted, store)) })
	eviction := subject{node: store, aspect: "eviction"}
	rowOf(t).enter(&effect{subject: eviction})
	afterHeal(t, func(p world.Proc) (Evidence, error) {
		if len(tb.effectsOn(eviction)) > 0 {
			return withoutEffect("another fault keeps the leaders off %s", NameOf(t, store)), nil
		}
		return allowLeaders(p, t, []world.NodeID{store}, healTimeout)
	})
}

// everEvicted returns the stores whose evictions HealAll ends once more, because a request may have failed,
// or have arrived late.
func (tb *Table) everEvicted() []world.NodeID {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	return slices.Clone(tb.evicted)
}

// allowLeaders ends the evictions of some stores.
func allowLeaders(p world.Proc, t target.Target, stores []world.NodeID, within time.Duration) (Evidence, error) {
	// PD may have no leader yet, so each request is repeated until it succeeds or time runs out.
	end := p.Now().Add(within)
	allowed, err := forEachNode(t, stores, "stop evicting leaders from", func(n world.NodeID) (err error) {
		waitUntil(p, end.Sub(p.Now()), healPause, func() bool {
			err = capability[target.PDOperators](t).AllowLeaders(p, n)
			return err == nil
		})
		return err
	})
	return withoutEffect("%s can host leaders again", formatNodes(t, allowed)).onlyIf(len(allowed) > 0), err
}

// randomEvictLeader usually selects a store that leads a region.
func randomEvictLeader(g *generator) Fault {
	if g.rng.IntN(3) == 0 {
		return evictLeader{Nodes: g.store()}
	}
	return evictLeader{Nodes: g.leader()}
}
