package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestCampaigns(t *testing.T) {
	t.Parallel()
	lose := func(v *Observer, elections uint64) {
		for term := uint64(5); term < 5+elections; term++ {
			v.Campaigned.Tell(event.Campaigned{Store: 1, Region: 7, Term: term})
			v.HardState.Tell(event.HardState{Store: 1, Region: 7, Term: term, Vote: 71})
		}
	}
	try(t, []scenario{
		{"a peer starts elections that it can't win", checkCampaigns, func(v *Observer) {
			v.View = view{}
			lose(v, campaignsMax)
		}},
		{"votes are lost, or come late from slow disks", nil, func(v *Observer) {
			v.View = view{sick: true}
			lose(v, 2*campaignsMax)
		}},
		{"it wins one, or somebody else starts one", nil, func(v *Observer) {
			for term := uint64(5); term < 5+4*campaignsMax; term++ {
				switch term % 5 {
				case 0:
					v.HardState.Tell(event.HardState{Store: 1, Region: 7, Term: term, Vote: 72})
					continue
				case 3:
					v.Elected.Tell(event.Elected{Store: 1, Region: 7, Term: term})
				}
				v.Campaigned.Tell(event.Campaigned{Store: 1, Region: 7, Term: term})
				v.HardState.Tell(event.HardState{Store: 1, Region: 7, Term: term, Vote: 71})
				v.Campaigned.Tell(event.Campaigned{Store: 1, Region: 7, Term: term})
			}
		}},
	})
}
