package sim

import (
	"slices"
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

// taskQueue holds the tasks of a node that are due, but have not run.
type taskQueue struct {
	// due is empty unless a fault has blocked its first task.
	due []dueTask
	// held is set by HoldTasks.
	held bool
	// affected counts the tasks that have become due during that hold.
	affected uint64
}

// dueTask is a task whose duration has elapsed.
type dueTask struct {
	world.Task
	// actor is the actor that has started the task.
	actor uint16
}

// startTask schedules a task after the actor's earlier ones. The task runs at the end of its
// duration, so a crash before then leaves nothing of its work.
func (w *World) startTask(n *node, actorID uint16, t world.Task) {
	duration := xrand.Between(n.taskRand, taskDelayMin, taskDelayMax)
	duration += n.syncs.transferTime(uint64(t.Bytes))
	if t.Syncs {
		duration += w.cfg.Disk.sync(n.taskRand) + n.syncs.nextDelay(w.now)
	}
	a := &n.actors[actorID]
	a.tasksEnd = max(a.tasksEnd, w.now).Add(duration)

	incarnation := n.incarnation
	becomeDue := func() {
		if !n.isRunning(incarnation) {
			return
		}
		q := &n.tasks
		q.due = append(q.due, dueTask{Task: t, actor: actorID})
		if q.held {
			q.affected++
		} else if n.isBlockedByDisk(t) {
			n.syncs.affected++
		}
		w.runDueTasks(n)
	}
	w.queue.push(a.tasksEnd, &event{kind: KindCallback, fn: becomeDue})
}

// isBlockedByDisk reports whether a task waits for an fsync that a fault blocks.
func (n *node) isBlockedByDisk(t world.Task) bool { return t.Syncs && n.syncs.fault.Stalls }

// runDueTasks runs the node's due tasks in order, until a fault blocks one.
func (w *World) runDueTasks(n *node) {
	q := &n.tasks
	for len(q.due) > 0 && !q.held && !n.isBlockedByDisk(q.due[0].Task) {
		t := q.due[0]
		q.due = slices.Delete(q.due, 0, 1)
		if failure := n.runTaskGuarded(t.Task); failure != nil {
			w.failpointCrash(n, failure)
			return
		}
		w.post(n, t.actor, world.Event{Kind: world.EventTaskDone}, emptySum)
	}
}

// resumeTasks lets the node's blocked tasks run, unless something else still blocks them.
func (w *World) resumeTasks(n *node) {
	if len(n.tasks.due) > 0 {
		w.queue.push(w.now, &event{kind: KindCallback, fn: func() { w.runDueTasks(n) }})
	}
}

// HoldTasks keeps the tasks of a node from running until ReleaseTasks. The hold persists across
// crashes, which discard the held tasks.
func (w *World) HoldTasks(id world.NodeID) {
	w.mustNotStep("HoldTasks")
	w.node(id).tasks.held = true
}

// ReleaseTasks ends all holds of HoldTasks, and returns how many tasks they have delayed.
func (w *World) ReleaseTasks() (affected uint64) {
	w.mustNotStep("ReleaseTasks")
	for _, id := range w.nodeIDs() {
		n := w.node(id)
		affected += n.tasks.affected
		n.tasks.affected = 0
		n.tasks.held = false
		w.resumeTasks(n)
	}
	return affected
}

// runTaskGuarded runs a task and returns the crash, if the node's disk has failed.
func (n *node) runTaskGuarded(t world.Task) (failure *world.Crash) {
	defer func() { failure = n.crashFromPanic(recover()) }()
	t.Run()
	return nil
}
