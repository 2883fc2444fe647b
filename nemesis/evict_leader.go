package nemesis

import (
	"fmt"
	"time"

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
	heal: func(_ Fault, p world.Proc, t Target) (Evidence, error) {
		return allowLeaders(p, t, healTimeout)
	},
	forms: []form{{
		text:      "evict-leader {Nodes}",
		prototype: evictLeader{},
		about:     "PD moves all leaders off the store and assigns it no new ones",
		step:      "makes PD move all leaders off {Nodes}",
	}},
}

// evictLeader instructs PD to move all leaders off a store, as operators do before an upgrade.
// Until the fault ends, leader balancing must not move any leader to that store.
type evictLeader struct {
	// Nodes selects the store: the first selected one that is not being decommissioned.
	Nodes Selector
}

// apply sends the request to PD. PD's acceptance counts as the effect.
func (f evictLeader) apply(p world.Proc, t Target) (Evidence, error) {
	store := f.Nodes.resolveInService(t)
	led := countRegions(t, func(r Region) bool { return r.Leader == store })
	err := retryChange(p, func() error { return capability[PDOperators](t).EvictLeaders(p, store) })
	if err != nil {
		return Evidence{}, fmt.Errorf("evict leaders from s%d: %w", store, err)
	}
	return withEffect("evicting leaders from s%d, which led %s", store, Plural(led, "region")), nil
}

// allowLeaders ends all evictions. HealAll also calls it, so the target may lack the capability.
func allowLeaders(p world.Proc, t Target, within time.Duration) (Evidence, error) {
	operators, ok := As[PDOperators](t)
	if !ok {
		return Evidence{}, nil
	}

	// PD may have no leader yet, so the request is repeated until it succeeds or time runs out.
	var stores []world.NodeID
	var err error
	waitUntil(p, within, healPause, func() bool {
		stores, err = operators.AllowLeaders(p)
		return err == nil
	})
	if err != nil {
		return Evidence{}, fmt.Errorf("stop evicting leaders: %w", err)
	}
	return withoutEffect("%s can host leaders again", formatNodes(t, stores)).onlyIf(len(stores) > 0), nil
}

// randomEvictLeader usually selects a store that leads a region.
func randomEvictLeader(g *generator) Fault {
	if g.rng.IntN(3) == 0 {
		return evictLeader{Nodes: g.store()}
	}
	return evictLeader{Nodes: g.leader()}
}
