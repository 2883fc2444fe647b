package nemesis

import (
	"fmt"
	"time"

	"ordeal/world"
)

var evictions = Family{
	Name: "evict-leader", About: "a store must lead nothing for a while", Weight: 1,
	storesMin: 2, needs: []Capability{needEvictions}, draw: drawEvictLeader,
	heal:  func(_ Fault, p world.Proc, t Target) (Evidence, error) { return allowLeaders(p, t, allowLeadersWithin) },
	forms: []form{{text: "evict-leader {Nodes}", is: EvictLeader{}, about: "PD takes all leaders from that store, and gives it none"}},
}

// EvictLeader tells PD to take all leaders from a store, as operators do before an upgrade. Until
// that ends, the balancing of leaders must give it none.
type EvictLeader struct {
	// Nodes names the store. Of several, it is the first that was not told to leave.
	Nodes Selector
}

// Apply tells PD. Its consent is the evidence.
func (f EvictLeader) Apply(p world.Proc, t Target) (Evidence, error) {
	store, why := f.Nodes.staying(t)
	if why != "" {
		return skipped("%s", why)
	}
	led := countRegions(t, func(r Region) bool { return r.Leader == store })
	if err := retryChange(p, func() error { return capability[Evictions](t).EvictLeaders(p, store) }); err != nil {
		return Evidence{}, fmt.Errorf("evict leaders from s%d: %w", store, err)
	}
	return withEffect("s%d must lead nothing from now on; it led %s", store, Plural(led, "region")), nil
}

// How long a heal goes on asking PD, which may have no leader, with a pause between two attempts; and
// that of everything.
const (
	allowLeadersWithin    = time.Second
	allowLeadersAllWithin = 10 * time.Second
	allowLeadersPause     = 200 * time.Millisecond
)

// allowLeaders is part of the heal of everything as well, where the target may lack the power.
func allowLeaders(p world.Proc, t Target, within time.Duration) (Evidence, error) {
	evictions, ok := As[Evictions](t)
	if !ok {
		return Evidence{}, nil
	}
	for end := p.Now().Add(within); ; p.Sleep(allowLeadersPause) {
		stores, err := evictions.AllowLeaders(p)
		if err != nil && p.Now() < end {
			continue
		}
		if err != nil {
			return Evidence{}, fmt.Errorf("allow stores to lead again: %w", err)
		}
		if len(stores) == 0 {
			return Evidence{}, nil
		}
		return Evidence{Text: names(t, stores) + " may lead again"}, nil
	}
}

// drawEvictLeader mostly chooses a store that leads something.
func drawEvictLeader(d *generator) Fault {
	if d.rng.IntN(3) == 0 {
		return EvictLeader{d.store()}
	}
	return EvictLeader{d.leader()}
}
