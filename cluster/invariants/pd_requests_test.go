package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestPdRequests(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"a store asks with an id of its last life", checkAsked, func(v *Observer) {
			v.PDRequestSent.Tell(event.PDRequestSent{Store: 1, ID: 7})
			v.PDRequestSent.Tell(event.PDRequestSent{Store: 1, ID: 8})
			v.PDRequestSent.Tell(event.PDRequestSent{Store: 1, ID: 9})
			v.PDRequestSent.Tell(event.PDRequestSent{Store: 1, ID: 8})
		}},
		{"each life has ids of its own, and each store", nil, func(v *Observer) {
			for _, id := range []uint64{7, 8, 900, 901, 3} {
				v.PDRequestSent.Tell(event.PDRequestSent{Store: 1, ID: id})
				v.PDRequestSent.Tell(event.PDRequestSent{Store: 2, ID: id})
			}
		}},
	})
}
