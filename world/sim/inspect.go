package sim

import (
	"time"

	"ordeal/world"
)

// Nothing in this file changes a run, so a replay can use it and still have the recorded trace.

// These variables exist for a debugger, whose expressions can use them in any function. Only an
// Inspector may set them, in a process with a single world.
var (
	// Seconds is the simulated time.
	Seconds float64
	// Node is the name of the node whose code is running.
	Node string
	// Released is set by a debugger to continue a process that waits for it.
	Released bool
)

// An Inspector observes a world. Its methods must not change the world.
type Inspector interface {
	// Running is called before each event and each boot, with the node that may then run, or with 0.
	Running(node world.NodeID)
	// Ended is called when a packet has arrived, or is lost.
	Ended(Journey)
}

// Journey describes what has become of a packet.
type Journey struct {
	// Packet.At is the time at which the sender handed the packet to the network, and Packet.Rand
	// is nil. Unlike an interceptor, an inspector may retain the payload.
	world.Packet
	// Call identifies the call of a request or a reply, and is 0 for a one-way message.
	Call world.CallID
	// Took is the time until the packet arrived or was lost.
	Took time.Duration
	// Loss is "" if the packet has arrived, and otherwise the reason why it has not.
	Loss string
	// Rest is what remains of the payload if the message filter has removed only a part of it. The
	// remainder is sent on, and has a journey of its own.
	Rest []byte
}

// SetInspector installs an inspector, or removes it if i is nil.
func (w *World) SetInspector(i Inspector) { w.inspector = i }

// lossReasons holds the values of Journey.Loss, by the kind that the trace records.
var lossReasons = [...]string{
	KindLost:     "lost by the network",
	KindCutDrop:  "the link is cut",
	KindVanished: "the receiver is down, full or no longer waiting",
}

// inspectEnd reports the end of an event that has left its node. outcome is the kind in the trace.
func (w *World) inspectEnd(outcome Kind, ev *event) {
	w.inspector.Ended(Journey{
		Packet: world.Packet{At: ev.sentAt, From: ev.src.id, To: ev.to.id, Kind: packetKinds[ev.kind], Payload: ev.payload},
		Call:   world.CallID(ev.ref),
		Took:   w.now.Sub(ev.sentAt),
		Loss:   lossReasons[outcome],
	})
}

// inspectFiltered reports a message of which the message filter has let only rest pass.
func (w *World) inspectFiltered(from, to world.NodeID, payload, rest []byte) {
	w.inspector.Ended(Journey{
		Packet: world.Packet{At: w.now, From: from, To: to, Kind: world.PacketMessage, Payload: payload},
		Loss:   "dropped or held back by a fault",
		Rest:   rest,
	})
}

// inspectRunning calls Inspector.Running for an event that is about to be dispatched.
func (w *World) inspectRunning(ev *event) {
	if ev.to == nil {
		w.inspector.Running(0)
		return
	}
	w.inspector.Running(ev.to.id)
}
