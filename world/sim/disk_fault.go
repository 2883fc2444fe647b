package sim

import (
	"fmt"
	"time"

	"ordeal/world"
)

// FsyncFailed is the Crash.Point of a node that went down because an fsync failed.
const FsyncFailed = "fsync failed"

// InjectDiskFault injects a fault into the fsyncs of a node, in addition to Config.Disk. The fault
// persists across crashes, and the zero value ends it. InjectDiskFault fails if the node has no
// disk.
//
// A failed fsync stops the node. If the disk is a world.SyncFailer, only the process exits.
// Otherwise the node loses power. Space and read faults are the responsibility of the node's
// world.Disk, and are ignored here.
func (w *World) InjectDiskFault(id world.NodeID, fault world.DiskFault) error {
	w.mustNotStep("InjectDiskFault")
	mustBeRange("DiskFault.Slow", 0, fault.Slow)
	mustBeRange("DiskFault.Calm", 0, fault.Calm)
	n := w.node(id)
	if n.disk == nil {
		return fmt.Errorf("node %d has no disk", id)
	}
	n.syncs.fault = fault
	n.syncs.faultSince = w.now
	n.syncs.faultSyncs = 0
	w.tracer.add(TraceEvent{Time: w.now, Kind: KindDisk, Node: id})
	w.releaseHeldSync(n)
	w.resumeTasks(n)
	return nil
}

// tailRange is the ratio between the longest and the shortest delay of world.DiskFault.HeavyTail.
const tailRange = 16

// nextDelay counts an fsync that starts now, and returns the time that the disk's fault adds to it.
func (q *syncQueue) nextDelay(now world.Time) time.Duration {
	f := &q.fault
	age := now.Sub(q.faultSince)
	isSkipped := f.Every > 0 && q.faultSyncs%f.Every != 0
	isCalm := f.Burst > 0 && age%(f.Burst+f.Calm) >= f.Burst
	q.faultSyncs++
	if isSkipped || isCalm {
		return 0
	}
	delay := f.Slow
	if age < f.Ramp {
		delay = time.Duration(float64(delay) * float64(age) / float64(f.Ramp))
	}
	if f.HeavyTail {
		delay /= time.Duration(1 + q.rng.IntN(tailRange))
	}
	return delay
}

// DiskFault returns the current fault of a node's fsyncs.
func (w *World) DiskFault(id world.NodeID) world.DiskFault { return w.node(id).syncs.fault }

// DiskOperationsAffected returns the number of a node's fsyncs that faults have affected so far.
func (w *World) DiskOperationsAffected(id world.NodeID) uint64 { return w.node(id).syncs.affected }

// holdSyncIfBlocked reports whether a pause or a disk stall blocks the node's due fsync, and if so
// marks the fsync as held.
func (n *node) holdSyncIfBlocked() bool {
	q := &n.syncs
	if q.fault.Stalls {
		q.affected++
	}
	q.held = q.held || n.paused || q.fault.Stalls
	return q.held
}

// releaseHeldSync lets a blocked fsync complete, unless something else still blocks it.
func (w *World) releaseHeldSync(n *node) {
	if n.syncs.held && !n.paused && !n.syncs.fault.Stalls {
		n.syncs.held = false
		w.queue.push(w.now, &event{kind: KindSync, to: n, incarnation: n.incarnation})
	}
}

// maybeFailSync reports whether the due fsync fails, and if so takes the node down.
func (w *World) maybeFailSync(n *node) bool {
	q := &n.syncs
	if !q.fault.Fails {
		return false
	}
	q.fault.Fails = false
	q.affected++
	c := &world.Crash{Node: n.id, Point: FsyncFailed}
	f, ok := n.disk.(world.SyncFailer)
	if !ok {
		w.failpointCrash(n, c)
		return true
	}
	committed := n.position()
	surviving := f.FailSync(q.durable, q.running.position)
	if surviving < q.durable || surviving > committed {
		panic(fmt.Sprintf("sim: the disk of node %d had %d durable commits of %d, but reports %d after a failed fsync",
			n.id, q.durable, committed, surviving))
	}
	w.endIncarnation(n, committed-surviving, false /* torn */)
	w.notifyCrash(n, c)
	return true
}
