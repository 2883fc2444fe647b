package sim

import "ordeal/world"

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
