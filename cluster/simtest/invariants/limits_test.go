package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

func TestLimits(t *testing.T) {
	t.Parallel()
	measure := func(value uint64) func(*Observer) {
		return func(v *Observer) {
			event.Publish(&v.Measured, event.Measured{Store: 1, Region: 1, Limit: event.LimitReads, Value: value, Bound: 4})
		}
	}
	runScenarios(t, []scenario{
		{name: "a pending request", check: checkPending, do: func(v *Observer) { v.CheckPending(1, 1) }},
		{name: "no pending request", check: nil, do: func(v *Observer) { v.CheckPending(1, 0) }},
		{name: "too many reads", check: checkLimits, do: measure(5)},
		{name: "reads at their limit", check: nil, do: measure(4)},
	})
}
