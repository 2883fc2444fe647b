package store

import (
	"slices"

	"ordeal/world"
)

// tasks runs disk work outside the event loop. Each snapshot stream has at most one unfinished
// task, and one more when it ends. An import has up to importBacklogBytes of them.
type tasks struct {
	*shared
	// callbacks holds one function for each task that has not been resumed, oldest first.
	callbacks []func() `restart:"volatile"`
	// finished is the number of those tasks that have finished.
	finished int `restart:"volatile"`
}

// start starts a task, and calls done in a turn after it has finished.
func (s *tasks) start(t world.Task, done func()) {
	s.out.Start(t)
	s.callbacks = append(s.callbacks, done)
}

// isIdle reports whether all tasks have finished and were resumed.
func (s *tasks) isIdle() bool { return len(s.callbacks) == 0 }

// onDone records that the oldest unfinished task has finished.
func (s *tasks) onDone() { s.finished++ }

// resume calls the callbacks of the finished tasks. Like messages, they may change replicas, so
// they wait while the store is stalled or suspended.
func (s *tasks) resume() {
	for s.finished > 0 && !s.turn.diskStalled() && !s.recovery.isSuspended() {
		done := s.callbacks[0]
		s.callbacks = slices.Delete(s.callbacks, 0, 1)
		s.finished--
		done()
	}
}
