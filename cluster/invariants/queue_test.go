package invariants

import (
	"testing"
)

func TestQueue(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{name: "queue over its bound", check: checkQueues, do: func(v *Observer) { v.CheckQueue(1, "requests", 5, 4) }},
		{name: "a full queue", check: nil, do: func(v *Observer) { v.CheckQueue(1, "requests", 4, 4) }},
	})
}
