package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/world"
)

var checkRecoveryDurable = newCheck("recovery step confirmed too early",
	"A store confirms its suspension, or a recovery plan, only once that is durable.")

// watchRecoveries checks that no crash can undo a step of a recovery on which the coordinator relies.
// It needs [Observer.WatchDisks].
func watchRecoveries(ob *Observer) {
	written := map[world.NodeID]uint64{} // the engine commit with the last step, by store
	record := func(store world.NodeID) {
		if ob.commits != nil {
			made, _ := ob.commits(store)
			written[store] = made + nextCommit
		}
	}
	ob.Suspended.On(func(e event.Suspended) { record(e.Store) })
	ob.PlanPrepared.On(func(e event.PlanPrepared) { record(e.Store) })
	ob.Configured.On(func(e event.Configured) { delete(written, e.Store) })
	ob.RecoveryConfirmed.On(func(e event.RecoveryConfirmed) {
		commit, known := written[e.Store]
		if !known {
			return
		}
		ob.countCheck(checkRecoveryDurable)
		if _, durable := ob.commits(e.Store); durable < commit {
			ob.fail(checkRecoveryDurable,
				untimedEvent("%s recorded its suspension or a recovery plan", phrase.Store(e.Store)),
				ob.eventNow("the store confirmed that step before it was synced"))
		}
	})
}
