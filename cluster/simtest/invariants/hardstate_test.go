package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

// TestHardstate covers the invariant that a peer's durable term, vote and commit index never
// regress.
func TestHardstate(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "term regresses without a restart",
			check: checkHardState,
			do: func(v *Observer) {
				event.Publish(&v.HardState, event.HardState{Store: 1, Region: 7, Term: 5, Vote: 1})
				event.Publish(&v.HardState, event.HardState{Store: 1, Region: 7, Term: 4, Vote: 1})
			},
		},
		{
			name:  "a second vote in a term",
			check: checkHardState,
			do: func(v *Observer) {
				event.Publish(&v.HardState, event.HardState{Store: 1, Region: 7, Term: 5, Vote: 1})
				event.Publish(&v.HardState, event.HardState{Store: 1, Region: 7, Term: 5, Vote: 2})
			},
		},
		{
			name:  "a durable term is lost in a crash",
			check: checkHardState,
			do: func(v *Observer) {
				event.Publish(&v.HardStateDurable, event.HardStateDurable{Store: 1, Region: 7, Term: 5, Commit: 3})
				event.Publish(&v.Started, event.Started{Store: 1, Region: regionOf(7), Applied: 3, Term: 4, Commit: 3})
			},
		},
		{
			name:  "a durable vote is lost in a crash",
			check: checkHardState,
			do: func(v *Observer) {
				event.Publish(&v.HardStateDurable, event.HardStateDurable{Store: 1, Region: 7, Term: 5, Vote: 2, Commit: 3})
				event.Publish(&v.Started, event.Started{Store: 1, Region: regionOf(7), Applied: 3, Term: 5, Commit: 3})
			},
		},
		{
			name:  "a durable commit index is lost in a crash",
			check: checkHardState,
			do: func(v *Observer) {
				event.Publish(&v.HardStateDurable, event.HardStateDurable{Store: 1, Region: 7, Term: 5, Vote: 2, Commit: 3})
				event.Publish(&v.Started, event.Started{Store: 1, Region: regionOf(7), Applied: 2, Term: 5, Vote: 2, Commit: 2})
			},
		},
		{
			name:  "unsynced state may be lost in a crash",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.HardState, event.HardState{Store: 1, Region: 7, Term: 5, Commit: 3})
				event.Publish(&v.HardStateDurable, event.HardStateDurable{Store: 1, Region: 7, Term: 5, Commit: 3})
				event.Publish(&v.HardState, event.HardState{Store: 1, Region: 7, Term: 5, Vote: 2, Commit: 4})
				event.Publish(&v.HardState, event.HardState{Store: 1, Region: 7, Term: 6, Vote: 3, Commit: 5})
				event.Publish(&v.Started, event.Started{Store: 1, Region: regionOf(7), Applied: 3, Term: 5, Commit: 3})
				event.Publish(&v.HardState, event.HardState{Store: 1, Region: 7, Term: 5, Vote: 3, Commit: 3})
				event.Publish(&v.HardState, event.HardState{Store: 1, Region: 7, Term: 6, Vote: 1, Commit: 4})
			},
		},
	})
}
