package sim

import (
	"fmt"

	"ordeal/internal/xrand"
	"ordeal/world"
)

// OnCrash adds a handler that is called after each crash caused by a failpoint, a disk or a
// failed fsync (FsyncFailed). It is not called for CrashNode or Crash. The handler may restart the node.
func (w *World) OnCrash(f func(node world.NodeID, c *world.Crash)) {
	w.crashHandlers = append(w.crashHandlers, f)
}

// BootFailed is the Crash.Point with which OnPower reports a node whose Boot has returned an error.
const BootFailed = "boot failed"

// OnPower adds a handler that is called whenever a node has started, has stopped or has failed to start.
// c is nil unless the node has stopped by itself. The handler must not change the world.
func (w *World) OnPower(f func(node world.NodeID, up bool, c *world.Crash)) {
	w.powerHandlers = append(w.powerHandlers, f)
}

// notifyPower calls the handlers of OnPower.
func (w *World) notifyPower(n *node, c *world.Crash) {
	for _, f := range w.powerHandlers {
		f(n.id, n.up, c)
	}
}

// Crash simulates a power failure of a node. See CrashNode.
func (w *World) Crash(id world.NodeID) error {
	_, err := w.CrashNode(id)
	return err
}

// CrashNode simulates a power failure of a node and returns the number of commits that its disk
// lost. It fails if the node does not exist or is already down.
func (w *World) CrashNode(id world.NodeID) (lost uint64, err error) {
	w.mustNotStep("CrashNode")
	n := w.node(id)
	switch {
	case !n.added:
		return 0, fmt.Errorf("crash node %d: no such node", id)
	case !n.up:
		return 0, fmt.Errorf("crash node %d: already down", id)
	}
	lost = w.crash(n)
	w.notifyPower(n, nil)
	return lost, nil
}

// selfCrash takes down a node that has stopped by itself, at a failpoint or because of its disk.
func (w *World) selfCrash(n *node, c *world.Crash) {
	committed := n.position()
	if disk, ok := n.disk.(world.FileDisk); ok && disk.FinishCrash() {
		w.endIncarnation(n, committed-n.position(), false /* torn */)
	} else {
		w.crash(n)
	}
	w.notifyCrash(n, c)
}

// notifyCrash calls the handlers of OnPower, and then those of OnCrash.
func (w *World) notifyCrash(n *node, c *world.Crash) {
	w.notifyPower(n, c)
	for _, f := range w.crashHandlers {
		f(n.id, c)
	}
}

// One in tornOdds power failures leaves a part of the first lost commit, as an interrupted write
// does.
const tornOdds = 2

// crash simulates a power failure. The disk keeps a random prefix of the commits that were not yet
// durable, which is often empty however many there are.
func (w *World) crash(n *node) (lost uint64) {
	torn := false
	if n.disk != nil {
		committed := n.position()
		if committed < n.syncs.durable {
			panic(fmt.Sprintf("sim: node %d made %d commits, but %d are durable", n.id, committed, n.syncs.durable))
		}
		unsynced := committed - n.syncs.durable
		kept := n.syncs.durable + xrand.Survivors(n.crashRand, unsynced)
		torn = xrand.OneIn(n.crashRand, tornOdds) && kept < committed
		lost = n.disk.Crash(kept, torn)
		if left := n.position(); left < kept || left > committed || lost != committed-left {
			panic(fmt.Sprintf("sim: the disk of node %d had %d commits and should have kept %d, "+
				"but it lost %d and is at position %d",
				n.id, committed, kept, lost, left))
		}
	}
	w.endIncarnation(n, lost, torn)
	return lost
}

// endIncarnation ends the node's incarnation: its memory is discarded, and the calls that it had
// received are reset. Messages already in flight are still delivered.
func (w *World) endIncarnation(n *node, lost uint64, torn bool) {
	n.up = false
	n.endPause(w.now)
	n.actors = nil
	n.deferred = nil
	for _, l := range n.links {
		if l != nil {
			l.hold = hold{}
		}
	}
	n.tasks.due = nil
	n.syncs.held = false
	n.syncs.running.reset()
	n.syncs.waiting.reset()
	n.syncs.charged = n.writtenBytes()

	kept := n.position() // a disk may have persisted more than was requested
	n.syncs.durable = kept
	hash := uint64(0)
	if torn {
		hash = 1
	}
	w.tracer.add(TraceEvent{Time: w.now, Kind: KindCrash, Node: n.id, Ref: kept, Len: int(lost), Hash: hash})
	w.resetCalls(n)
}
