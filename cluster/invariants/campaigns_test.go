package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestCampaigns(t *testing.T) {
	t.Parallel()
	lose := func(v *Observer, elections uint64) {
		for term := uint64(5); term < 5+elections; term++ {
			v.Campaigned.Publish(event.Campaigned{Store: 1, Region: 7, Term: term})
			v.HardState.Publish(event.HardState{Store: 1, Region: 7, Term: term, Vote: 71})
		}
	}
	runScenarios(t, []scenario{
		{"peer repeatedly loses elections", checkCampaigns, func(v *Observer) {
			v.View = fakeView{}
			lose(v, campaignsMax)
		}},
		{"votes lost or delayed by slow disks", nil, func(v *Observer) {
			v.View = fakeView{faulty: true}
			lose(v, 2*campaignsMax)
		}},
		{"peer wins or another peer campaigns", nil, func(v *Observer) {
			for term := uint64(5); term < 5+4*campaignsMax; term++ {
				switch term % 5 {
				case 0:
					v.HardState.Publish(event.HardState{Store: 1, Region: 7, Term: term, Vote: 72})
					continue
				case 3:
					v.Elected.Publish(event.Elected{Store: 1, Region: 7, Term: term})
				}
				v.Campaigned.Publish(event.Campaigned{Store: 1, Region: 7, Term: term})
				v.HardState.Publish(event.HardState{Store: 1, Region: 7, Term: term, Vote: 71})
				v.Campaigned.Publish(event.Campaigned{Store: 1, Region: 7, Term: term})
			}
		}},
	})
}
