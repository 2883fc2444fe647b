package sim

import (
	"time"

	"ordeal/internal/xrand"
	"ordeal/world"
)

// A task that does not sync takes between taskDelayMin and taskDelayMax, as a goroutine that has to
// be woken does.
const (
	taskDelayMin = 20 * time.Microsecond
	taskDelayMax = 500 * time.Microsecond
)

// startTask schedules a task after the actor's earlier ones. The task runs at the end of its
// duration, so a crash before then leaves nothing of its work.
func (w *World) startTask(n *node, actorID uint16, t world.Task) {
	duration := xrand.Between(n.taskRand, taskDelayMin, taskDelayMax)
	duration += n.syncs.transferTime(uint64(t.Bytes))
	if t.Syncs {
		duration += w.cfg.Disk.sync(n.taskRand) + n.syncs.fault.Slow
	}
	a := &n.actors[actorID]
	a.tasksEnd = max(a.tasksEnd, w.now).Add(duration)

	incarnation := n.incarnation
	run := func() {
		if !n.isRunning(incarnation) {
			return
		}
		if failure := n.runTaskGuarded(t); failure != nil {
			w.failpointCrash(n, failure)
			return
		}
		w.post(n, actorID, world.Event{Kind: world.EventTaskDone}, emptySum)
	}
	w.queue.push(a.tasksEnd, &event{kind: KindCallback, fn: run})
}

// runTaskGuarded runs a task and returns the crash, if the node's disk has failed.
func (n *node) runTaskGuarded(t world.Task) (failure *world.Crash) {
	defer func() { failure = n.crashFromPanic(recover()) }()
	t.Run()
	return nil
}
