package invariants

import (
	"testing"
)

func TestIsolatedLeaders(t *testing.T) {
	t.Parallel()
	silent := func(ticks func(second int) uint64) func(*Observer) {
		return func(v *Observer) {
			lookOn(v, func(s int) view {
				all := threeOf(7, 1)
				all[0].QuorumSilence = ticks(s)
				return view{peers: all}
			})
		}
	}
	try(t, []scenario{
		{"a leader goes on alone", checkIsolatedLeader, silent(func(s int) uint64 { return uint64(5 * s) })},
		{"a leader may take a moment to see that it is alone", nil, silent(func(s int) uint64 { return uint64(2 * s) })},
		{"a region wakes up, and its leader has heard nothing for long", nil, silent(func(s int) uint64 { return 100 })},
		{"a leader hears from a majority now and then", nil, silent(func(s int) uint64 { return uint64(5 * (s % 3)) })},
	})
}
