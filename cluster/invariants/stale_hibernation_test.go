package invariants

import (
	"testing"
	"time"

	"ordeal/internal/event"
	"ordeal/world"
)

func TestStaleHibernation(t *testing.T) {
	t.Parallel()
	asleep := threeOf(7, 1)[1:]
	for i := range asleep {
		asleep[i].Hibernating = true
	}
	look := func(gone world.NodeID, hearing time.Duration) func(*Observer) {
		return func(v *Observer) {
			pollView(v, func(s int) view {
				m := map[world.NodeID]event.Machine{3: {}, 2: {Responsive: hearing}}
				return view{peers: asleep, machines: m, down: map[world.NodeID]time.Duration{gone: time.Duration(s) * time.Second}}
			})
		}
	}
	runScenarios(t, []scenario{
		{"peer keeps hibernating", checkStaleHibernation, look(1, time.Hour)},
		{"peer has only just become reachable", nil, look(1, time.Second)},
		{"another store is down", nil, look(4, time.Hour)},
	})
}
