package sim

import "ordeal/world"

// MessageFilter intercepts each message that an actor sends to another node, before the network. It
// returns the payload to send, or nil to drop the message. The world owns the payload, so a filter
// must copy it to change it.
type MessageFilter func(from, to world.Addr, payload []byte) []byte

// SetMessageFilter installs a filter, or removes it if filter is nil. Requests and replies are not
// filtered.
func (w *World) SetMessageFilter(filter MessageFilter) {
	w.mustNotStep("SetMessageFilter")
	w.filter = filter
}

// Forward sends a message on behalf of an actor, bypassing the filter. The actor's node may be
// down.
func (w *World) Forward(from, to world.Addr, payload []byte) {
	w.mustNotStep("Forward")
	w.transmit(&event{
		kind:    KindMessage,
		src:     w.node(from.Node),
		to:      w.node(to.Node),
		actor:   to.Actor,
		from:    from,
		payload: payload,
		sum:     w.payloadHash(payload),
	})
}
