package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestPdRequests(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"store reuses an ID of its previous incarnation", checkAsked, func(v *Observer) {
			v.PDRequestSent.Tell(event.PDRequestSent{Store: 1, ID: 7})
			v.PDRequestSent.Tell(event.PDRequestSent{Store: 1, ID: 8})
			v.PDRequestSent.Tell(event.PDRequestSent{Store: 1, ID: 9})
			v.PDRequestSent.Tell(event.PDRequestSent{Store: 1, ID: 8})
		}},
		{"IDs are unique per store across restarts", nil, func(v *Observer) {
			for _, id := range []uint64{7, 8, 900, 901, 3} {
				v.PDRequestSent.Tell(event.PDRequestSent{Store: 1, ID: id})
				v.PDRequestSent.Tell(event.PDRequestSent{Store: 2, ID: id})
			}
		}},
	})
}
