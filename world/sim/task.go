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
	// holds counts the active holds of HoldTasks.
	holds int
	// affected counts the tasks that have become due during a hold.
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
		if q.holds > 0 {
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
	for len(q.due) > 0 && q.holds == 0 && !n.isBlockedByDisk(q.due[0].Task) {
		t := q.due[0]
		q.due = slices.Delete(q.due, 0, 1)
		if failure := w.executeOrCrash(n, t.Run); failure != nil {
			w.selfCrash(n, failure)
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

// HoldTasks keeps the tasks of a node from running until all of its holds are released. A hold persists
// across crashes, which discard the held tasks. release returns how many tasks the hold has delayed.
func (w *World) HoldTasks(id world.NodeID) (release func() (delayed uint64)) {
	w.mustNotStep("HoldTasks")
	n := w.node(id)
	n.tasks.holds++
	before := n.tasks.affected
	return func() uint64 {
		n.tasks.holds--
		w.resumeTasks(n)
		return n.tasks.affected - before
	}
}
