package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/world"
)

func TestLeaderContact(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"only a minority confirmed after the request", checkConfirmed, func(v *Observer) {
			publishThreeVoters(v)
			v.LeaderMessage.Publish(event.LeaderMessage{Store: 2, Region: 7, Term: 5})
			v.LeaderReplied.Publish(event.LeaderReplied{Store: 1, Region: 7, Term: 5, ReceivedAt: 20})
		}},
		{"request arrived in an earlier term", checkConfirmed, func(v *Observer) {
			publishThreeVoters(v)
			v.LeaderMessage.Publish(event.LeaderMessage{Store: 2, Region: 7, Term: 6})
			v.LeaderMessage.Publish(event.LeaderMessage{Store: 3, Region: 7, Term: 6})
			v.LeaderReplied.Publish(event.LeaderReplied{Store: 1, Region: 7, Term: 5})
		}},
		{"store was not leader when the request arrived", checkConfirmed, func(v *Observer) {
			publishThreeVoters(v)
			v.LeaderMessage.Publish(event.LeaderMessage{Store: 2, Region: 7, Term: 5})
			v.LeaderReplied.Publish(event.LeaderReplied{Store: 1, Region: 7})
		}},
		{"majority confirmed after the request", nil, func(v *Observer) {
			publishThreeVoters(v)
			v.LeaderMessage.Publish(event.LeaderMessage{Store: 2, Region: 7, Term: 5})
			v.LeaderMessage.Publish(event.LeaderMessage{Store: 2, Region: 7, Term: 6})
			v.LeaderReplied.Publish(event.LeaderReplied{Store: 1, Region: 7, Term: 5})
		}},
		{"confirming store loses its disk before the response", nil, func(v *Observer) {
			publishThreeVoters(v)
			v.LeaderMessage.Publish(event.LeaderMessage{Store: 2, Region: 7, Term: 5})
			v.Loaded.Publish(event.Loaded{Store: 2})
			v.LeaderReplied.Publish(event.LeaderReplied{Store: 1, Region: 7, Term: 5})
		}},
	})
}

// publishThreeVoters publishes a region with three voters.
func publishThreeVoters(v *Observer) {
	for _, p := range peers {
		v.RegionChanged.Publish(event.RegionChanged{Store: world.NodeID(p.GetStoreId()), Region: regionAt(7, nil, nil, 1, 1, peers)})
	}
}
