package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

// TestAdminReplied covers the invariant that a split is acknowledged only after a store has applied
// it.
func TestAdminReplied(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "split acknowledged but not applied",
			check: checkAdminReply,
			do: func(v *Observer) {
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, keyA, nil, 1, 1, peers)})
				event.Publish(&v.AdminReplied, event.AdminReplied{Region: regionAt(7, nil, nil, 1, 2, nil)})
			},
		},
		{
			name:  "acknowledged child region does not exist",
			check: checkAdminReply,
			do: func(v *Observer) {
				event.Publish(&v.AdminReplied, event.AdminReplied{Region: regionAt(8, nil, nil, 1, 2, nil)})
			},
		},
		{
			name:  "split acknowledged after one store applied it",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, keyA, keyB, 1, 2, peers)})
				event.Publish(&v.AdminReplied, event.AdminReplied{Region: regionAt(7, nil, nil, 1, 2, nil)})
				event.Publish(&v.AdminReplied, event.AdminReplied{Region: regionAt(7, nil, nil, 1, 1, nil)})
			},
		},
	})
}
