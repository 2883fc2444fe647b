package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

// TestNotExecuted covers the invariant that a write is reported as not executed only if it can no
// longer take effect.
func TestNotExecuted(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "rejected write may still commit",
			check: checkNotExecuted,
			do: func(v *Observer) {
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 12, Term: 3, Hash: 1})
				event.Publish(&v.WriteNotExecuted, event.WriteNotExecuted{Store: 1, Region: 7, Index: 14, Term: 3})
			},
		},
		{
			name:  "rejected write is part of a snapshot",
			check: checkNotExecuted,
			do: func(v *Observer) {
				event.Publish(&v.Applied, event.Applied{Store: 2, Region: 7, Index: 14, Term: 3, Hash: 1})
				event.Publish(&v.SnapshotApplied, event.SnapshotApplied{Store: 1, Region: regionOf(7), Index: 20, Term: 4})
				event.Publish(&v.WriteNotExecuted, event.WriteNotExecuted{Store: 1, Region: 7, Index: 14, Term: 3})
			},
		},
		{
			name:  "writes rejected on apply, when replaced, and after a later term",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 12, Term: 3, Hash: 1})
				event.Publish(&v.WriteNotExecuted, event.WriteNotExecuted{Store: 1, Region: 7, Index: 12, Term: 3})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 13, Term: 4, Hash: 1})
				event.Publish(&v.WriteNotExecuted, event.WriteNotExecuted{Store: 1, Region: 7, Index: 13, Term: 3})
				event.Publish(&v.WriteNotExecuted, event.WriteNotExecuted{Store: 1, Region: 7, Index: 14, Term: 3})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 14, Term: 4, Hash: 1})
				event.Publish(&v.WriteNotExecuted, event.WriteNotExecuted{Store: 1, Region: 7, Index: 13, Term: 3})
			},
		},
	})
}
