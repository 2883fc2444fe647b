package invariants

import (
	"testing"
)

func TestLongLogs(t *testing.T) {
	t.Parallel()
	grow := func(entries, truncated func(second int) uint64) func(*Observer) {
		return func(v *Observer) {
			pollView(v, func(s int) fakeView {
				all := threePeers(7, 1)
				all[0].Applied, all[0].Truncated = entries(s), truncated(s)
				return fakeView{peers: all}
			})
		}
	}
	fast := func(s int) uint64 { return uint64(100 * (s + 1)) }
	runScenarios(t, []scenario{
		{name: "a log grows and is not compacted", check: checkQueues, do: grow(fast, func(int) uint64 { return 5 })},
		{name: "a log grows and is compacted", check: nil, do: grow(fast, func(s int) uint64 { return fast(s) - 90 })},
		{
			name:  "a long log does not grow",
			check: nil,
			do:    grow(func(int) uint64 { return 1000 }, func(int) uint64 { return 5 }),
		},
	})
}
