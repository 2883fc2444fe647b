package invariants

import (
	"ordeal/internal/event"
)

var checkWaits = property("write waits for a log that was replaced",
	"Whoever waits for an entry of a log that a snapshot replaces is told that the outcome is unknown.")

// The snapshot may include the entries that clients wait for, but the store cannot know, and later
// log entries reveal nothing about them. PD members are exempt: they fail all waiters at the end of
// the step in which they lose leadership.

func watchStaleWaiters(v *Observer) {
	v.SnapshotApplied.On(func(e event.SnapshotApplied) {
		if v.View == nil || v.parent != nil {
			return
		}
		v.countCheck(checkWaits)
		id := e.Region.GetId()
		if writes := v.View.Waiting(e.Store, id); writes > 0 {
			v.fail(checkWaits, earlier("store %d led region %d and took writes", e.Store, id),
				v.eventNow("a snapshot replaced its log, and %d of them wait for their entries still", writes))
		}
	})
}
