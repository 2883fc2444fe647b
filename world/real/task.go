package real

import "ordeal/world"

// task is a world.Task that waits for its actor's earlier tasks.
type task world.Task

// size implements sized. Tasks do not count against a bound.
func (task) size() int { return 0 }

// runTasks runs a batch of the actor's tasks, unless the incarnation has ended. It runs on its own
// goroutine.
func (a *actor) runTasks(batch []task) {
	for i, t := range batch {
		if a.inc.ctx.Err() != nil {
			return
		}
		t.Run()
		batch[i] = task{} // the queue keeps the batch, which must not keep the task's data
		a.inbox.put(world.Event{Kind: world.EventTaskDone})
	}
}
