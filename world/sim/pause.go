package sim

import (
	"fmt"

	"ordeal/world"
)

// pausedInboxMax bounds the messages that wait for an actor of a node that is paused, like the buffers of its sockets.
// What comes beyond that is lost.
const pausedInboxMax = 4096

// Pause stops a node as SIGSTOP or a hypervisor does. The node keeps its memory, but takes no turns and sends nothing,
// while its clock goes on; messages to it wait. It fails if the node is down. Pausing a paused node does nothing; a
// crash ends the pause.
func (w *World) Pause(id world.NodeID) error {
	w.mustNotStep("Pause")
	n := w.nodeOf[id]
	if n == nil || !n.up {
		return fmt.Errorf("pausing node %d: it is not up", id)
	}
	if !n.paused {
		n.paused = true
		w.tracer.add(TraceEvent{Time: w.now, Kind: KindPause, Node: id})
	}
	return nil
}

// Paused says whether a node is paused.
func (w *World) Paused(id world.NodeID) bool {
	n := w.nodeOf[id]
	return n != nil && n.paused
}

// Resume calls ResumeNode for every node and returns the sum.
func (w *World) Resume() (waiting uint64) {
	for _, id := range w.nodeIDs() {
		waiting += uint64(w.ResumeNode(id))
	}
	return waiting
}

// ResumeNode continues a paused node and returns how many events wait for it.
func (w *World) ResumeNode(id world.NodeID) (waiting int) {
	w.mustNotStep("ResumeNode")
	n := w.nodeOf[id]
	if n == nil || !n.paused {
		return 0
	}
	n.paused = false
	w.carryOutOverdue(n)
	for i := range n.actors {
		a := &n.actors[i]
		waiting += len(a.inbox)
		if a.held {
			a.held = false
			w.planTurn(n, uint16(i))
		}
	}
	w.tracer.add(TraceEvent{Time: w.now, Kind: KindResume, Node: id, Len: waiting})
	w.endHeldSync(n)
	return waiting
}

// full says whether no more messages can wait for an actor of a paused node.
func (n *node) full(of uint16) bool { return n.paused && len(n.actors[of].inbox) >= pausedInboxMax }
