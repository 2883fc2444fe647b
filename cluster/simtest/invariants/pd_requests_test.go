package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

func TestPDRequests(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "store reuses an ID of its previous incarnation",
			check: checkRequestID,
			do: func(v *Observer) {
				event.Publish(&v.PDRequestSent, event.PDRequestSent{Store: 1, ID: 7})
				event.Publish(&v.PDRequestSent, event.PDRequestSent{Store: 1, ID: 8})
				event.Publish(&v.PDRequestSent, event.PDRequestSent{Store: 1, ID: 9})
				event.Publish(&v.PDRequestSent, event.PDRequestSent{Store: 1, ID: 8})
			},
		},
		{
			name:  "IDs are unique per store across restarts",
			check: nil,
			do: func(v *Observer) {
				for _, id := range []uint64{7, 8, 900, 901, 3} {
					event.Publish(&v.PDRequestSent, event.PDRequestSent{Store: 1, ID: id})
					event.Publish(&v.PDRequestSent, event.PDRequestSent{Store: 2, ID: id})
				}
			},
		},
	})
}
