package invariants

import (
	"testing"
	"time"

	"ordeal/world"
)

func TestStaleHibernation(t *testing.T) {
	t.Parallel()
	hibernating := threePeers(7, 1)[1:]
	for i := range hibernating {
		hibernating[i].Hibernating = true
	}
	pollWith := func(gone world.NodeID, responsive time.Duration, impaired ...world.Impairment) func(*Observer) {
		return func(v *Observer) {
			pollView(v, func(s int) fakeView {
				return fakeView{
					peers:      hibernating,
					impaired:   impaired,
					responsive: map[world.NodeID]time.Duration{2: responsive, 3: 0},
					down:       map[world.NodeID]time.Duration{gone: time.Duration(s) * time.Second},
				}
			})
		}
	}
	runScenarios(t, []scenario{
		{name: "peer keeps hibernating", check: checkStaleHibernation, do: pollWith(1, time.Hour)},
		{name: "peer has only just become reachable", check: nil, do: pollWith(1, time.Second)},
		{name: "messages of the leader may still arrive", check: nil, do: pollWith(1, time.Hour, lossyLinks...)},
		{name: "another store is down", check: nil, do: pollWith(4, time.Hour)},
	})
}
