package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestBrokenKey(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{{
		name:  "missing value",
		check: checkKeyIntact,
		do: func(v *Observer) {
			v.KeyBroken.Publish(event.KeyBroken{Store: 1, Region: 7, Key: []byte("a"), Reason: "a value is missing"})
		},
	}})
}
