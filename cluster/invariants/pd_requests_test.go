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

func TestPDPolling(t *testing.T) {
	t.Parallel()
	every := func(ticks uint64) func(*Observer) {
		return func(v *Observer) {
			for i := range uint64(pollingTicksMax + 1) {
				event.Publish(&v.PDRequestSent, event.PDRequestSent{Store: 1, ID: i, Lookup: 7, Tick: i * ticks})
			}
		}
	}
	runScenarios(t, []scenario{
		{name: "lookup in every tick", check: checkPDPolling, do: every(1)},
		{name: "lookups with pauses", check: nil, do: every(2)},
		{name: "burst within one tick", check: nil, do: every(0)},
	})
}
