package catalog

import (
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var throttles = fault.Variant{
	Name:      "pause/throttle",
	About:     "stores are short of CPU time",
	StoresMin: 1,
	Traits:    fault.OutlastsTimeouts,
	Lasts:     true,
	Needs:     []fault.Requirement{needWorkCosts},
	Generate:  randomThrottle,
	Forms: []fault.Form{{
		Text:      "throttle {Nodes} cost({Cost:1ns..1s})",
		Prototype: Throttle{},
		About: "makes each unit of the stores' work take TIME, during which their further events queue up. A " +
			"turn or an event is one unit, and a message or the tick of a replica is four. On a real machine, " +
			"a unit takes about 1 µs. The cost outlasts a restart",
		Step: "makes each unit of work take {Cost} on {Nodes}",
	}},
}

// Throttle makes the work of stores take time, as on a machine that gets a small share of a core.
// Unlike a pause, it delays a store in proportion to its work, so the reactions to a delay can cause
// further delays.
type Throttle struct {
	// Nodes selects the stores, whether or not they are up.
	Nodes fault.Selector
	// Cost is the duration of one unit of work.
	Cost time.Duration
}

// slowTurns is the evidence of a throttle.
var slowTurns = fault.Unit{Noun: "turn", Verb: "slowed down"}

// Inject throttles the stores until the fault is healed. The highest cost of all faults applies.
func (f Throttle) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.Select(f.Nodes)
	for _, n := range nodes {
		var turns uint64
		set := func(all []time.Duration) error {
			turns = s.Capability[target.Internals]().Throttle(n, slices.Max(append(all, 0)))
			return nil
		}
		var turnsBefore uint64
		done := func() { s.Count(slowTurns, turns-turnsBefore) }
		sub := fault.Subject{Kind: world.NodeDisturbed, Node: n, Aspect: slowTurns}
		if err := s.Share(sub, f.Cost, set, done); err != nil {
			return fault.Evidence{}, err
		}
		turnsBefore = turns
	}
	return fault.WithoutEffect("%s throttled", s.Names(nodes)), nil
}

// The bounds of a generated cost, for a cluster with few regions. At the lower one, only the requests
// of clients overload a store. At the upper one, its heartbeats do.
const throttleCostMin, throttleCostMax = 20 * time.Microsecond, 5 * time.Millisecond

// randomThrottle throttles one store or all of them, with equal probability.
func randomThrottle(d *fault.Dice) fault.Fault {
	cost := xrand.LogBetween(d.Rand, throttleCostMin, throttleCostMax).Truncate(time.Microsecond)
	return Throttle{Nodes: xrand.Pick(d.Rand, d.LeaderOrStore(2), fault.EveryStore), Cost: cost}
}
