package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
	"ordeal/world"
)

// TestLeaderContact covers the invariant that a leader responds only after a majority has confirmed
// its leadership since the request arrived.
func TestLeaderContact(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "only a minority confirmed after the request",
			check: checkConfirmed,
			do: func(v *Observer) {
				publishThreeVoters(v)
				event.Publish(&v.LeaderMessage, event.LeaderMessage{Store: 2, Region: 7, Term: 5})
				event.Publish(&v.LeaderReplied, event.LeaderReplied{Store: 1, Region: 7, Term: 5, ReceivedAt: 20})
			},
		},
		{
			name:  "request arrived in an earlier term",
			check: checkConfirmed,
			do: func(v *Observer) {
				publishThreeVoters(v)
				event.Publish(&v.LeaderMessage, event.LeaderMessage{Store: 2, Region: 7, Term: 6})
				event.Publish(&v.LeaderMessage, event.LeaderMessage{Store: 3, Region: 7, Term: 6})
				event.Publish(&v.LeaderReplied, event.LeaderReplied{Store: 1, Region: 7, Term: 5})
			},
		},
		{
			name:  "store was not leader when the request arrived",
			check: checkConfirmed,
			do: func(v *Observer) {
				publishThreeVoters(v)
				event.Publish(&v.LeaderMessage, event.LeaderMessage{Store: 2, Region: 7, Term: 5})
				event.Publish(&v.LeaderReplied, event.LeaderReplied{Store: 1, Region: 7})
			},
		},
		{
			name:  "majority confirmed after the request",
			check: nil,
			do: func(v *Observer) {
				publishThreeVoters(v)
				event.Publish(&v.LeaderMessage, event.LeaderMessage{Store: 2, Region: 7, Term: 5})
				event.Publish(&v.LeaderMessage, event.LeaderMessage{Store: 2, Region: 7, Term: 6})
				event.Publish(&v.LeaderReplied, event.LeaderReplied{Store: 1, Region: 7, Term: 5})
			},
		},
		{
			name:  "confirming store loses its disk before the response",
			check: nil,
			do: func(v *Observer) {
				publishThreeVoters(v)
				event.Publish(&v.LeaderMessage, event.LeaderMessage{Store: 2, Region: 7, Term: 5})
				event.Publish(&v.Loaded, event.Loaded{Store: 2})
				event.Publish(&v.LeaderReplied, event.LeaderReplied{Store: 1, Region: 7, Term: 5})
			},
		},
	})
}

// publishThreeVoters publishes a region with three voters.
func publishThreeVoters(v *Observer) {
	for _, p := range peers {
		event.Publish(&v.RegionChanged, event.RegionChanged{
			Store:  world.NodeID(p.GetStoreId()),
			Region: regionAt(7, nil, nil, 1, 1, peers),
		})
	}
}
