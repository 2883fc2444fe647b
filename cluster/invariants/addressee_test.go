package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestAddressee(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"message delivered to the store's next peer", checkAddressee, func(v *Observer) {
			v.MessageReceived.Publish(event.MessageReceived{Store: 1, Region: 7, Peer: 4, To: 3})
		}},
	})
}
