package sim

import (
	"fmt"

	"ordeal/world"
)

// pausedInboxMax bounds the messages queued for an actor of a paused node, like a socket buffer.
// Further messages are dropped.
const pausedInboxMax = 4096

// isInboxFull reports whether a message to an actor must be dropped. Only a paused node limits its
// inboxes.
func (n *node) isInboxFull(actorID uint16) bool {
	return n.paused && len(n.actors[actorID].inbox) >= pausedInboxMax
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
	n.paused = false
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
