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
		{"isolated leader does not step down", checkIsolatedLeader, silent(func(s int) uint64 { return uint64(5 * s) })},
		{"isolation within the limit", nil, silent(func(s int) uint64 { return uint64(2 * s) })},
		{"long silence after hibernation", nil, silent(func(s int) uint64 { return 100 })},
		{"intermittent contact with a majority", nil, silent(func(s int) uint64 { return uint64(5 * (s % 3)) })},
	})
}
