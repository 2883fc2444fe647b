package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

func TestLeaders(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "two leaders in a term",
			check: checkLeader,
			do: func(v *Observer) {
				event.Publish(&v.Elected, event.Elected{Store: 1, Region: 7, Term: 5})
				event.Publish(&v.Elected, event.Elected{Store: 2, Region: 7, Term: 5})
			},
		},
		{
			name:  "one peer elected twice in a term",
			check: checkLeader,
			do: func(v *Observer) {
				event.Publish(&v.Elected, event.Elected{Store: 1, Region: 7, Term: 5})
				event.Publish(&v.Elected, event.Elected{Store: 1, Region: 7, Term: 5})
			},
		},
		{
			name:  "leaders of different terms and regions",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.Elected, event.Elected{Store: 1, Region: 7, Term: 4})
				event.Publish(&v.Elected, event.Elected{Store: 1, Region: 7, Term: 5})
				event.Publish(&v.Elected, event.Elected{Store: 2, Region: 7, Term: 6})
				event.Publish(&v.Elected, event.Elected{Store: 2, Region: 8, Term: 5})
			},
		},
	})
}
