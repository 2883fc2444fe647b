package invariants

import (
	"testing"
)

func TestIsolatedLeaders(t *testing.T) {
	t.Parallel()
	silent := func(ticks func(second int) uint64) func(*Observer) {
		return func(v *Observer) {
			pollView(v, func(s int) fakeView {
				all := threePeers(7, 1)
				all[0].TicksSinceQuorum = ticks(s)
				return fakeView{peers: all}
			})
		}
	}
	runScenarios(t, []scenario{
		{
			name:  "isolated leader does not step down",
			check: checkIsolatedLeader,
			do:    silent(func(s int) uint64 { return uint64(5 * s) }),
		},
		{name: "isolation within the limit", check: nil, do: silent(func(s int) uint64 { return uint64(2 * s) })},
		{name: "long silence after hibernation", check: nil, do: silent(func(s int) uint64 { return 100 })},
		{
			name:  "intermittent contact with a majority",
			check: nil,
			do:    silent(func(s int) uint64 { return uint64(5 * (s % 3)) }),
		},
	})
}
