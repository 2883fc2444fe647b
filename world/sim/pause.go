package sim

import (
	"fmt"
	"slices"
	"time"

	"ordeal/world"
)

// inboxMax bounds the messages queued for an actor of a paused or overloaded node, like a socket
// buffer. Further messages are dropped.
const inboxMax = 4096

// isInboxFull reports whether a message to an actor must be dropped. Only a node that is paused or
// has a work cost limits its inboxes.
func (n *node) isInboxFull(actorID uint16) bool {
	return (n.paused || n.processor.cost > 0) && len(n.actors[actorID].inbox) >= inboxMax
}

// Pause suspends a node, like SIGSTOP or a hypervisor. The node keeps its memory and its clock
// keeps running, but it takes no turns and sends nothing. Messages to it are queued. Pause fails if
// the node is down, and is idempotent. A crash ends the pause.
func (w *World) Pause(id world.NodeID) error {
	w.mustNotStep("Pause")
	n := w.node(id)
	if !n.up {
		return fmt.Errorf("pause node %d: not up", id)
	}
	if !n.paused {
		n.paused = true
		w.tracer.add(TraceEvent{Time: w.now, Kind: KindPause, Node: id})
	}
	return nil
}

// Paused reports whether a node is paused.
func (w *World) Paused(id world.NodeID) bool { return w.node(id).paused }

// Resume resumes a paused node and returns the number of events queued for it.
func (w *World) Resume(id world.NodeID) (waiting uint64) {
	w.mustNotStep("Resume")
	n := w.node(id)
	if !n.paused {
		return 0
	}
	n.endPause(w.now)
	// The effects of stalled turns precede those of any new turn.
	for _, apply := range n.deferred {
		apply()
	}
	n.deferred = nil
	for i := range n.actors {
		a := &n.actors[i]
		waiting += uint64(len(a.inbox))
		if a.held {
			a.held = false
			w.scheduleTurn(n, uint16(i))
		}
	}
	w.tracer.add(TraceEvent{Time: w.now, Kind: KindResume, Node: id, Len: int(waiting)})
	w.releaseHeldSync(n)
	return waiting
}

// Stall makes a node's current turn take d longer: its effects other than timers are delayed by d,
// and no actor of the node runs before then. Stalls within one turn add up. Stall is meant for
// failpoints, and panics outside a turn of that node.
func (w *World) Stall(id world.NodeID, d time.Duration) {
	if w.stepping == nil || w.stepping.id != id || d < 0 {
		panic(fmt.Sprintf("sim: cannot stall node %d by %v: "+
			"the duration must be non-negative, and the node must be executing a step", id, d))
	}
	w.stepping.stall += d
}

// RunAfterStep runs f in the event loop right after the current step, at the same virtual time and
// before the step's effects are delivered. It is meant for observers that are called during a step.
func (w *World) RunAfterStep(f func()) {
	w.queue.push(w.now, &event{kind: KindCallback, fn: f})
}

// delayEffects delays the effects of a stalled turn until the stall, the turn's work, and any pause
// in force at that time have ended. An earlier crash drops them.
func (w *World) delayEffects(n *node, actorID uint16, out *world.Effects) {
	// As in the real world, timers count from the turn's reading of the clock.
	w.applyEffects(n, actorID, &world.Effects{Timers: out.Timers})
	// The world reuses out for the next turn.
	late := world.Effects{
		Sends:    slices.Clone(out.Sends),
		Replies:  slices.Clone(out.Replies),
		Barriers: slices.Clone(out.Barriers),
		Tasks:    slices.Clone(out.Tasks),
	}
	n.stalledUntil = w.timeAfter(n.stall)
	n.stall = 0
	incarnation := n.incarnation
	apply := func() { w.applyEffects(n, actorID, &late) }
	var endStall func()
	endStall = func() {
		switch {
		case !n.isRunning(incarnation):
		// The effects are lost with the incarnation.
		case n.processor.remaining > 0:
			n.stalledUntil = w.timeAfter(n.processor.takeSlice())
			w.queue.push(n.stalledUntil, &event{kind: KindCallback, fn: endStall})
		case n.paused:
			n.deferred = append(n.deferred, apply)
		default:
			apply()
		}
	}
	w.queue.push(n.stalledUntil, &event{kind: KindCallback, fn: endStall})
}
