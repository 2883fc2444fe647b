package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestLimits(t *testing.T) {
	t.Parallel()
	measure := func(value uint64) func(*Observer) {
		return func(v *Observer) {
			event.Publish(&v.Measured, event.Measured{Store: 1, Region: 1, Limit: event.LimitReads, Value: value, Bound: 4})
		}
	}
	runScenarios(t, []scenario{
		{name: "queue over its bound", check: checkQueues, do: func(v *Observer) { v.CheckQueue(1, "requests", 5, 4) }},
		{name: "a full queue", check: nil, do: func(v *Observer) { v.CheckQueue(1, "requests", 4, 4) }},
		{name: "too many reads", check: checkLimits, do: measure(5)},
		{name: "reads at their limit", check: nil, do: measure(4)},
	})
}
