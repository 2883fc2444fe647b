package nemesis

import (
	"fmt"
	"time"

	"ordeal/internal/phrase"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var clockStrobes = Variant{
	Name:      "clock/strobe",
	About:     "wall clocks repeatedly jump forward and back",
	weight:    1,
	storesMin: 1,
	needs:     []requirement{needWallClock},
	generate:  randomClockStrobe,
	forms: []form{{
		text:      fmt.Sprintf("clock-strobe {Nodes:nodes} by {By:1ns..} times({Times:1..%d})", strobesMax),
		prototype: clockStrobe{},
		about:     "moves the nodes' wall clocks forward by TIME and back again, several times in quick succession",
		step:      "moves the wall clock of {Nodes} forward by {By} and back again, {Times}×",
	}},
}

// clockStrobe moves wall clocks forward and back repeatedly, like Jepsen's strobe nemesis. A lease
// or timeout measured with such a clock expires immediately or never, and timestamps are not
// monotonic. The clocks end up with their original offsets.
type clockStrobe struct {
	// Nodes selects the nodes. They are resolved once, before the first jump.
	Nodes Selector
	// By is the size of each jump.
	By time.Duration
	// Times is the number of round trips, from 1 to strobesMax.
	Times uint64
}

const (
	// strobeInterval is the time that a clock stays at each of the two offsets.
	strobeInterval = 10 * time.Millisecond
	// strobesMax bounds the number of round trips, and thus the delay of the next fault.
	strobesMax = 50
)

// apply strobes the clocks of the selected nodes that are up.
func (f clockStrobe) apply(p world.Proc, t target.Target) (Evidence, error) {
	nodes := f.Nodes.resolveUp(t)
	clocks := capability[target.WallClocks](t)
	ahead := map[world.NodeID]time.Duration{}
	impair(t, world.ClockChanged, nodes, func() Evidence {
		for _, n := range nodes {
			if ahead[n] != 0 { // the fault has failed or was interrupted
				_ = clocks.JumpWallClock(n, -ahead[n])
			}
		}
		return Evidence{}
	})
	var reached []world.NodeID // the nodes that observed the latest jump
	for range f.Times {
		for _, by := range []time.Duration{f.By, -f.By} {
			jump := func(n world.NodeID) error {
				ahead[n] += by
				return clocks.JumpWallClock(n, by)
			}
			var err error
			reached, err = moveClocks(t, nodes, jump)
			if err != nil {
				return Evidence{}, err
			}
			p.Sleep(strobeInterval)
		}
	}

	if len(reached) == 0 {
		return withoutEffect("%v", target.ErrClockUnreachable), nil
	}
	return withEffect("clock of %s jumped by %s and back, %d times",
		formatNodes(t, reached), phrase.Seconds(f.By), f.Times), nil
}

func randomClockStrobe(g *generator) Fault {
	return clockStrobe{
		Nodes: g.randomNodeSelector(clockPDOdds),
		By:    g.logUniform(jumpMin, jumpMax),
		Times: g.between(1, strobesMax),
	}
}
