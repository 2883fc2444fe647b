package world

import (
	"math/rand/v2"
	"time"
)

// PacketKind tells one-way messages from the parts of a call.
type PacketKind string

// The kinds of packets.
const (
	// PacketMessage is a one-way message.
	PacketMessage PacketKind = "message"
	// PacketRequest is the request of a call.
	PacketRequest PacketKind = "request"
	// PacketReply is the reply to a call.
	PacketReply PacketKind = "reply"
	// PacketReset tells a caller that its call was refused or reset. It has no payload.
	PacketReset PacketKind = "reset"
)

// Packet is a payload that is about to cross the link between two different nodes.
type Packet struct {
	// At is the time at which its last byte was sent.
	At       Time
	From, To NodeID
	Kind     PacketKind
	// Payload must not be modified or retained.
	Payload []byte
	// Rand is a stream of the link that only interceptors use, so that their choices do not change the
	// latencies.
	Rand *rand.Rand
}

// Fate describes what a network does to one packet. The zero value delivers the packet once, after the
// normal latency and in order.
type Fate struct {
	// Lost is set if the packet never arrives. The other fields then have no effect.
	Lost bool
	// Reordered lets the packet overtake others, and lets others overtake it.
	Reordered bool
	// Delay is added to the latency of a reordered packet.
	Delay time.Duration
	// Duplicated is set if a copy arrives too. Only one-way messages can be duplicated.
	Duplicated bool
	// CopyDelay is added to the latency of that copy.
	CopyDelay time.Duration
}

// Interceptor decides the fate of each packet of a simulated network. Its methods must not act on the world.
type Interceptor interface {
	// Intercept returns the fate of a packet.
	Intercept(Packet) Fate
	// Degraded reports what a LinkFault of the given owner has done to the packet of the latest call of
	// Intercept. It is not called for replays, or for delays that keep the order.
	Degraded(owner string, f Fate)
}
