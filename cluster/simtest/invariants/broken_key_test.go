package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

func TestBrokenKey(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{{
		name:  "missing value",
		check: checkKeyIntact,
		do: func(v *Observer) {
			event.Publish(&v.KeyBroken, event.KeyBroken{Store: 1, Region: 7, Key: []byte("a"), Reason: "a value is missing"})
		},
	}})
}
