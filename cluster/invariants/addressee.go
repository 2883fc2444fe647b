package invariants

import (
	"ordeal/internal/event"
)

var checkAddressee = newCheck("message delivered to the wrong peer",
	"A message is delivered to the peer that it is addressed to, never to a later peer on the same store.")

func watchAddressees(v *Observer) {
	// An earlier peer on the same store may have made promises that the current peer does not know
	// of.
	v.MessageReceived.On(func(e event.MessageReceived) {
		v.countCheck(checkAddressee)
		if e.Peer != e.To {
			v.fail(checkAddressee,
				untimedEvent("a message for peer %d of region %d arrived at store %d, which now has peer %d", e.To, e.Region, e.Store,
					e.Peer),
				v.eventNow("the store delivered the message to the newer peer"))
		}
	})
}
