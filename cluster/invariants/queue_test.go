package invariants

import (
	"testing"
)

func TestQueue(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"queue over its bound", checkQueues, func(v *Observer) { v.CheckQueue(1, "requests", 5, 4) }},
		{"a full queue", nil, func(v *Observer) { v.CheckQueue(1, "requests", 4, 4) }},
	})
}
