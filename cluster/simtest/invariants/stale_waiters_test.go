package invariants

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
)

func TestStaleWaiters(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "writes wait for entries that a snapshot has replaced",
			check: checkStaleWaiters,
			do: func(v *Observer) {
				v.View = fakeView{waiting: 2}
				event.Publish(&v.SnapshotApplied, event.SnapshotApplied{Store: 1, Region: regionOf(7)})
			},
		},
		{
			name:  "no pending writes",
			check: nil,
			do: func(v *Observer) {
				v.View = fakeView{}
				event.Publish(&v.SnapshotApplied, event.SnapshotApplied{Store: 1, Region: regionOf(7)})
			},
		},
	})
}

// TestNoWaitersInPD checks that the invariant is skipped for PD members, which fail all waiters
// when they lose leadership.
func TestNoWaitersInPD(t *testing.T) {
	t.Parallel()
	v := New(nil, &event.Bus{})
	members := v.NewChild(phrase.Names{}, &event.Bus{})
	members.View = fakeView{}
	event.Publish(&members.SnapshotApplied, event.SnapshotApplied{Store: 1, Region: regionOf(7)})
	for _, c := range v.CheckCounts() {
		require.False(t, c.Title == checkStaleWaiters.Title && c.Times > 0)
	}
}
