package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/world"
)

func TestRecoveryDurable(t *testing.T) {
	t.Parallel()
	confirmsAt := func(durable uint64) func(*Observer) {
		return func(v *Observer) {
			v.WatchDisks(func(world.NodeID) (uint64, uint64) { return 4, 4 })
			v.PlanPrepared.Publish(event.PlanPrepared{Store: 1})
			v.WatchDisks(func(world.NodeID) (uint64, uint64) { return 5, durable })
			v.RecoveryConfirmed.Publish(event.RecoveryConfirmed{Store: 1})
		}
	}
	runScenarios(t, []scenario{
		{name: "before the sync", check: checkRecoveryDurable, do: confirmsAt(4)},
		{name: "after the sync", check: nil, do: confirmsAt(5)},
	})
}
