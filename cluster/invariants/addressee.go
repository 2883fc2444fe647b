package invariants

import (
	"ordeal/internal/event"
)

var checkAddressee = property("message given to the wrong peer",
	"A message reaches the peer that it is for, and no later one on the same store.")

func watchAddressees(v *Observer) {
	// An earlier peer on the same store may have made promises that the current peer does not know
	// of.
	v.MessageReceived.On(func(e event.MessageReceived) {
		v.countCheck(checkAddressee)
		if e.Peer != e.To {
			v.fail(checkAddressee,
				earlier("a message for peer %d of region %d came to store %d, which has peer %d now", e.To, e.Region, e.Store,
					e.Peer),
				v.eventNow("the store delivered it to that peer"))
		}
	})
}
