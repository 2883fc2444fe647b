package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestPDRequests(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "store reuses an ID of its previous incarnation",
			check: checkRequestID,
			do: func(v *Observer) {
				v.PDRequestSent.Publish(event.PDRequestSent{Store: 1, ID: 7})
				v.PDRequestSent.Publish(event.PDRequestSent{Store: 1, ID: 8})
				v.PDRequestSent.Publish(event.PDRequestSent{Store: 1, ID: 9})
				v.PDRequestSent.Publish(event.PDRequestSent{Store: 1, ID: 8})
			},
		},
		{
			name:  "IDs are unique per store across restarts",
			check: nil,
			do: func(v *Observer) {
				for _, id := range []uint64{7, 8, 900, 901, 3} {
					v.PDRequestSent.Publish(event.PDRequestSent{Store: 1, ID: id})
					v.PDRequestSent.Publish(event.PDRequestSent{Store: 2, ID: id})
				}
			},
		},
	})
}
