package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestHardstate(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"term regresses without a restart", checkHardState, func(v *Observer) {
			v.HardState.Publish(event.HardState{Store: 1, Region: 7, Term: 5, Vote: 1})
			v.HardState.Publish(event.HardState{Store: 1, Region: 7, Term: 4, Vote: 1})
		}},
		{"a second vote in a term", checkHardState, func(v *Observer) {
			v.HardState.Publish(event.HardState{Store: 1, Region: 7, Term: 5, Vote: 1})
			v.HardState.Publish(event.HardState{Store: 1, Region: 7, Term: 5, Vote: 2})
		}},
		{"a durable term is lost in a crash", checkHardState, func(v *Observer) {
			v.HardStateDurable.Publish(event.HardStateDurable{Store: 1, Region: 7, Term: 5, Commit: 3})
			v.Started.Publish(event.Started{Store: 1, Region: regionOf(7), Applied: 3, Term: 4, Commit: 3})
		}},
		{"a durable vote is lost in a crash", checkHardState, func(v *Observer) {
			v.HardStateDurable.Publish(event.HardStateDurable{Store: 1, Region: 7, Term: 5, Vote: 2, Commit: 3})
			v.Started.Publish(event.Started{Store: 1, Region: regionOf(7), Applied: 3, Term: 5, Commit: 3})
		}},
		{"a durable commit index is lost in a crash", checkHardState, func(v *Observer) {
			v.HardStateDurable.Publish(event.HardStateDurable{Store: 1, Region: 7, Term: 5, Vote: 2, Commit: 3})
			v.Started.Publish(event.Started{Store: 1, Region: regionOf(7), Applied: 2, Term: 5, Vote: 2, Commit: 2})
		}},
		{"unsynced state may be lost in a crash", nil, func(v *Observer) {
			v.HardState.Publish(event.HardState{Store: 1, Region: 7, Term: 5, Commit: 3})
			v.HardStateDurable.Publish(event.HardStateDurable{Store: 1, Region: 7, Term: 5, Commit: 3})
			v.HardState.Publish(event.HardState{Store: 1, Region: 7, Term: 5, Vote: 2, Commit: 4})
			v.HardState.Publish(event.HardState{Store: 1, Region: 7, Term: 6, Vote: 3, Commit: 5})
			v.Started.Publish(event.Started{Store: 1, Region: regionOf(7), Applied: 3, Term: 5, Commit: 3})
			v.HardState.Publish(event.HardState{Store: 1, Region: 7, Term: 5, Vote: 3, Commit: 3})
			v.HardState.Publish(event.HardState{Store: 1, Region: 7, Term: 6, Vote: 1, Commit: 4})
		}},
	})
}
