package sim

import "ordeal/world"

// Departure is a message or a reply at the moment at which it leaves its node: after its barrier or
// stall, if it has one, and before the message filter and the network.
type Departure struct {
	From, To world.NodeID
	// Call is the call that the payload replies to, or 0 for a one-way message.
	Call    world.CallID
	Payload []byte
}

// OnDeparture adds a handler that is called for every message and reply of an actor. The handler
// must not modify the payload.
func (w *World) OnDeparture(f func(Departure)) { w.departureHandlers = append(w.departureHandlers, f) }

// OnTurn adds a handler that is called after each turn with the events that the actor has handled,
// before the turn's effects are applied. The handler must not modify or retain the events.
func (w *World) OnTurn(f func(node world.NodeID, in []world.Event)) {
	w.turnHandlers = append(w.turnHandlers, f)
}

// notifyDeparture calls the handlers of OnDeparture.
func (w *World) notifyDeparture(d Departure) {
	for _, f := range w.departureHandlers {
		f(d)
	}
}

// notifyTurn calls the handlers of OnTurn.
func (w *World) notifyTurn(n *node, in []world.Event) {
	for _, f := range w.turnHandlers {
		f(n.id, in)
	}
}
