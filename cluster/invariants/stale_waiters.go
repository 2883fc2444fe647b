package invariants

import (
	"ordeal/internal/event"
	"ordeal/world/phrase"
)

var checkStaleWaiters = newCheck("write still pending after a snapshot",
	"When a snapshot replaces a log, writes that wait for its entries complete with an unknown outcome.")

// The snapshot may include the entries that clients are waiting for. The store cannot know whether
// it does, and later log entries reveal nothing about those entries. PD members are exempt, because
// they fail all waiters at the end of the step in which they lose leadership.

func watchStaleWaiters(v *Observer) {
	v.SnapshotApplied.On(func(e event.SnapshotApplied) {
		if v.View == nil || v.parent != nil {
			return
		}
		v.countCheck(checkStaleWaiters)
		id := e.Region.GetId()
		if writes := v.View.PendingWrites(e.Store, id); writes > 0 {
			v.fail(checkStaleWaiters,
				untimedEvent("%s accepted writes as leader of %s", phrase.Store(e.Store), phrase.Region(id)),
				v.eventNow("a snapshot replaced the region's log, but %d writes are still waiting for their entries",
					writes))
		}
	})
}
