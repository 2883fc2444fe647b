package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestAddressee(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"message delivered to the store's next peer", checkAddressee, func(v *Observer) { v.MessageReceived.Tell(event.MessageReceived{Store: 1, Region: 7, Peer: 4, To: 3}) }},
	})
}
