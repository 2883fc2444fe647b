package sim

import (
	"ordeal/world"
)

// SetInterceptor lets i decide the fate of every packet between two different nodes, in addition to
// Config.Net and the faults of DegradeLinks. Nil removes the interceptor. The call is not part of the
// trace, so two interceptors that choose the same fates yield the same run.
func (w *World) SetInterceptor(i world.Interceptor) { w.interceptor = i }

// packetKinds maps the kinds of the events that cross links to those of packets.
var packetKinds = [...]world.PacketKind{
	KindMessage: world.PacketMessage,
	KindRequest: world.PacketRequest,
	KindReply:   world.PacketReply,
	KindRefused: world.PacketReset,
	KindReset:   world.PacketReset,
}

// intercept returns the fate that the interceptor, if there is one, chooses for an event on l.
func (w *World) intercept(l *link, ev *event) world.Fate {
	if w.interceptor == nil {
		return world.Fate{}
	}
	if l.interceptorRand == nil {
		l.interceptorRand = w.newStream("interceptor", uint64(ev.src.id), uint64(ev.to.id))
	}
	fate := w.interceptor.Intercept(world.Packet{
		At:      w.now,
		From:    ev.src.id,
		To:      ev.to.id,
		Kind:    packetKinds[ev.kind],
		Payload: ev.payload,
		Rand:    l.interceptorRand,
	})
	fate.Duplicated = fate.Duplicated && ev.kind == KindMessage
	if !fate.Reordered {
		fate.Delay = 0
	}
	return fate
}

// reportDegraded tells the interceptor, if there is one, what f has done to the current packet.
func (w *World) reportDegraded(f *linkFault, fate world.Fate) {
	if w.interceptor != nil {
		w.interceptor.Degraded(f.owner, fate)
	}
}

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
