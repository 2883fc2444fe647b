package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

// TestConfchange covers the invariant that a leader transfers leadership only after applying its
// last membership change.
func TestConfchange(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "transfer with a pending change",
			check: checkTransferDuringChange,
			do: func(v *Observer) {
				event.Publish(&v.ConfChangeProposed, event.ConfChangeProposed{
					Store:   1,
					Before:  regionOf(7),
					Index:   12,
					Term:    5,
					Applied: 11,
				})
				event.Publish(&v.LeaderTransferStarted, event.LeaderTransferStarted{
					Store:   1,
					Region:  7,
					Term:    5,
					Applied: 11,
					Peer:    2,
				})
			},
		},
		{
			name:  "transfer after the change is applied or in a later term",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.ConfChangeProposed, event.ConfChangeProposed{
					Store:   1,
					Before:  regionOf(7),
					Index:   12,
					Term:    5,
					Applied: 11,
				})
				event.Publish(&v.LeaderTransferStarted, event.LeaderTransferStarted{
					Store:   1,
					Region:  7,
					Term:    5,
					Applied: 12,
					Peer:    2,
				})
				event.Publish(&v.LeaderTransferStarted, event.LeaderTransferStarted{
					Store:   3,
					Region:  7,
					Term:    6,
					Applied: 11,
					Peer:    2,
				})
			},
		},
	})
}
