package sim

import (
	"fmt"
	"time"

	"ordeal/world"
)

// Code normally takes no time to run. On a node with a work cost, each turn takes time in proportion
// to its work, which is counted in units: one for the turn, one for each of its events, and those that
// the caller of Charge adds. Meanwhile the node is busy. No actor of it runs, further events queue up
// for the next turn, and the turn's messages have not left. As in the real world, a timer counts from
// the start of the turn that has set it, so the periodic work of an overloaded node slows down.
//
// A busy node works its turn off in slices, so that a new cost also applies to the rest of the current
// turn. A fault that ends thus leaves no long turn behind.

// workSlice is the longest time until a change of the work cost takes effect.
const workSlice = 10 * time.Millisecond

// processor holds the time that a node needs for its work.
type processor struct {
	// cost is the duration of one unit of work. It outlasts a crash.
	cost time.Duration
	// remaining is the work of the current turn that follows the current slice.
	remaining time.Duration
	// turns counts the turns that have taken time.
	turns uint64
	// used is the sum of all slices.
	used time.Duration
}

// charge adds units of work to the current turn.
func (p *processor) charge(units int) { p.remaining += time.Duration(units) * p.cost }

// takeSlice returns the duration of the next slice of the current turn, or 0 at the end of the turn.
func (p *processor) takeSlice() time.Duration {
	slice := min(p.remaining, workSlice)
	p.remaining -= slice
	p.used += slice
	return slice
}

// beginTurn charges the work that the world knows of.
func (p *processor) beginTurn(events int) {
	if p.cost > 0 {
		p.turns++
		p.charge(1 + events)
	}
}

// SetWorkCost sets the time that one unit of work takes on a node, whether or not the node is up. With a
// cost of 0, which is the default, work takes no time.
func (w *World) SetWorkCost(id world.NodeID, cost time.Duration) {
	w.mustNotStep("SetWorkCost")
	if cost < 0 {
		panic(fmt.Sprintf("sim: invalid work cost %v for node %d", cost, id))
	}
	p := &w.node(id).processor
	if p.remaining > 0 {
		p.remaining = time.Duration(float64(p.remaining) * float64(cost) / float64(p.cost))
	}
	p.cost = cost
}

// Charge adds units of work to the turn that is running. It is meant for observers of an actor, which
// know more of its work than the world does, and panics outside a step.
func (w *World) Charge(units int) {
	if w.stepping == nil {
		panic("sim: Charge called outside a step")
	}
	w.stepping.processor.charge(units)
}

// SlowTurns returns the number of a node's turns that have had a work cost.
func (w *World) SlowTurns(id world.NodeID) uint64 { return w.node(id).processor.turns }
