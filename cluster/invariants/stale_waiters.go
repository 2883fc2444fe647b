package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/phrase"
)

var checkStaleWaiters = newCheck("write still pending after a snapshot",
	"When a snapshot replaces a log, writes that wait for its entries complete with an unknown outcome.")

// The snapshot may include the entries that clients are waiting for. The store cannot know whether
// it does, and later log entries reveal nothing about those entries. PD members are exempt, because
// they fail all waiters at the end of the step in which they lose leadership.

func init() { register(watchStaleWaiters) }

// watchStaleWaiters checks that a peer has no pending writes once it has applied a snapshot.
func watchStaleWaiters(ob *Observer) {
	ob.SnapshotApplied.On(func(e event.SnapshotApplied) {
		if ob.View == nil || ob.parent != nil {
			return
		}
		ob.countCheck(checkStaleWaiters)
		id := e.Region.GetId()
		if writes := ob.View.PendingWrites(e.Store, id); writes > 0 {
			ob.fail(checkStaleWaiters,
				untimedEvent("%s accepted writes as leader of %s", phrase.Store(e.Store), phrase.Region(id)),
				ob.eventNow("a snapshot replaced the region's log, but %d writes are still waiting for their entries",
					writes))
		}
	})
}
