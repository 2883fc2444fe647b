package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestQueue(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{name: "queue over its bound", check: checkQueues, do: func(v *Observer) { v.CheckQueue(1, "requests", 5, 4) }},
		{name: "too many reads", check: checkQueues, do: func(v *Observer) {
			event.Publish(&v.ReadReceived, event.ReadReceived{Store: 1, Region: 1, Waiting: 5, WaitingMax: 4})
		}},
		{name: "a full queue", check: nil, do: func(v *Observer) { v.CheckQueue(1, "requests", 4, 4) }},
	})
}
