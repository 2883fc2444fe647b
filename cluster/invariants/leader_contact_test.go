package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/world"
)

func TestLeaderContact(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"a leader answers that a minority has followed since it was asked", checkConfirmed, func(v *Observer) {
			leadThree(v)
			v.LeaderMessage.Tell(event.LeaderMessage{Store: 2, Region: 7, Term: 5})
			v.LeaderAnswered.Tell(event.LeaderAnswered{Store: 1, Region: 7, Term: 5, Asked: 20})
		}},
		{"a leader answers what it was asked in an earlier term", checkConfirmed, func(v *Observer) {
			leadThree(v)
			v.LeaderMessage.Tell(event.LeaderMessage{Store: 2, Region: 7, Term: 6})
			v.LeaderMessage.Tell(event.LeaderMessage{Store: 3, Region: 7, Term: 6})
			v.LeaderAnswered.Tell(event.LeaderAnswered{Store: 1, Region: 7, Term: 5})
		}},
		{"a store answers as leader that was none when it was asked", checkConfirmed, func(v *Observer) {
			leadThree(v)
			v.LeaderMessage.Tell(event.LeaderMessage{Store: 2, Region: 7, Term: 5})
			v.LeaderAnswered.Tell(event.LeaderAnswered{Store: 1, Region: 7})
		}},
		{"a leader answers that a majority has followed since it was asked", nil, func(v *Observer) {
			leadThree(v)
			v.LeaderMessage.Tell(event.LeaderMessage{Store: 2, Region: 7, Term: 5})
			v.LeaderMessage.Tell(event.LeaderMessage{Store: 2, Region: 7, Term: 6})
			v.LeaderAnswered.Tell(event.LeaderAnswered{Store: 1, Region: 7, Term: 5})
		}},
		{"a store that has confirmed a leader loses its disk before the answer", nil, func(v *Observer) {
			leadThree(v)
			v.LeaderMessage.Tell(event.LeaderMessage{Store: 2, Region: 7, Term: 5})
			v.Loaded.Tell(event.Loaded{Store: 2})
			v.LeaderAnswered.Tell(event.LeaderAnswered{Store: 1, Region: 7, Term: 5})
		}},
	})
}

// leadThree publishes a region with three voters.
func leadThree(v *Observer) {
	for _, p := range peers {
		v.RegionChanged.Tell(event.RegionChanged{Store: world.NodeID(p.GetStoreId()), Region: regionAt(7, nil, nil, 1, 1, peers)})
	}
}
