package store

import (
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
	"ordeal/raft"
	"ordeal/raft/watermark"
	"ordeal/world"
)

// outbox collects a turn's messages by destination, in order of first use, into one packet for each
// store, or several if they don't fit. A message must not be modified after it was added.
type outbox struct {
	// packets is in order of creation. Only the last packet of a destination accepts messages.
	packets []outPacket
	// spare holds up to sparePacketsMax empty packet bodies for reuse.
	spare []*ordealpb.StorePacket
	// encoded holds the results of encode.
	encoded []byte
	// envelopes holds the results of newEnvelope.
	envelopes []ordealpb.RaftMessage
}

// outPacket is a packet that is being filled for one store.
type outPacket struct {
	// to is the address of the destination store.
	to world.Addr
	// body has no header until take sets it.
	body *ordealpb.StorePacket
	// bytes is the approximate size of body.
	bytes int
	// slack is the least of its contents.
	slack world.Slack
}

// packetMax is the size at which a new packet is started. After an outage, all regions may send a
// burst to one store, and the transport limits the packet size.
const packetMax = 4 << 20

// sparePacketsMax is the number of packet bodies that an outbox reuses. A burst allocates the
// others.
const sparePacketsMax = 64

// encode returns the encoding of a Raft message. The result is valid until the next take.
func (o *outbox) encode(msg *raft.Message) []byte {
	start := len(o.encoded)
	o.encoded = raft.AppendMessage(o.encoded, msg)
	return o.encoded[start:]
}

// envelopesMax is the number of envelopes that an outbox reuses. A burst allocates the others.
const envelopesMax = 64

// newEnvelope returns an empty message that is valid until the next take.
func (o *outbox) newEnvelope() *ordealpb.RaftMessage {
	if o.envelopes == nil {
		o.envelopes = make([]ordealpb.RaftMessage, 0, envelopesMax)
	}
	used := len(o.envelopes)
	if used == envelopesMax {
		return &ordealpb.RaftMessage{}
	}
	o.envelopes = o.envelopes[:used+1]
	return &o.envelopes[used]
}

// envelopeBytes estimates the size of a RaftMessage without its keys and its encoded message. The
// exact size would cost a second pass over every message.
const envelopeBytes = 64

// add appends a Raft message to the packet for a store.
func (o *outbox) add(to world.Addr, m *ordealpb.RaftMessage) { o.addWithSlack(to, m, world.NoSlack) }

// addWithSlack is like add, for a message that may tolerate a delay.
func (o *outbox) addWithSlack(to world.Addr, m *ordealpb.RaftMessage, slack world.Slack) {
	p := o.reserve(to, envelopeBytes+len(m.GetMessage())+len(m.GetStartKey())+len(m.GetEndKey()))
	p.body.Raft = append(p.body.Raft, m)
	p.slack = min(p.slack, slack)
}

// packet returns the packet being filled for a store. The caller adds about the given number of
// bytes to it, and must not keep it.
func (o *outbox) packet(to world.Addr, bytes int) *ordealpb.StorePacket {
	p := o.reserve(to, bytes)
	p.slack = world.NoSlack
	return p.body
}

// reserve returns the packet for a store, and counts the given bytes in it.
func (o *outbox) reserve(to world.Addr, bytes int) *outPacket {
	for i := len(o.packets) - 1; i >= 0; i-- {
		if p := &o.packets[i]; p.to == to {
			if p.bytes >= packetMax {
				break
			}
			p.bytes += bytes
			return p
		}
	}

	// The store has no packet yet, or its last one is full.
	if len(o.spare) == 0 {
		o.spare = append(o.spare, &ordealpb.StorePacket{})
	}
	body := o.spare[len(o.spare)-1]
	o.spare = o.spare[:len(o.spare)-1]
	o.packets = append(o.packets, outPacket{to: to, body: body, bytes: bytes, slack: world.FullSlack})
	return &o.packets[len(o.packets)-1]
}

// packetHeader holds the fields that describe the sender in each of its packets.
type packetHeader struct {
	// clusterID lets the receiver drop packets from another cluster.
	clusterID uint64
	// clusterVersion lets the receiver adopt a new cluster version without waiting for PD.
	clusterVersion version.Version
	// generation is the sender's recovery generation; see recovery.acceptsPacket.
	generation uint64
	// watermarks holds the watermarks of the sender and of the receivers.
	watermarks watermark.Table
}

func (s *Store) packetHeader() packetHeader {
	return packetHeader{
		clusterID:      s.ClusterID(),
		clusterVersion: s.ClusterVersion(),
		generation:     s.recovery.generation(),
		watermarks:     s.watermarks,
	}
}

// take empties the outbox and appends its packets to sends.
func (o *outbox) take(sends []world.Send, header packetHeader) []world.Send {
	for _, p := range o.packets {
		p.body.ClusterId = header.clusterID
		p.body.ClusterVersion = uint32(header.clusterVersion)
		p.body.Generation = header.generation
		p.body.SenderWatermark = header.watermarks.Durable()
		known := header.watermarks.Of(p.to.Node)
		p.body.ReceiverWatermark, p.body.ReceiverEarlierWatermark = known.GetWatermark(), known.GetEarlier()
		sends = append(sends, world.Send{To: p.to, Payload: wire.Marshal(p.body), Slack: p.slack})
		// The payload is a copy, so the body and its slice of messages can be reused.
		messages := p.body.GetRaft()
		clear(messages)
		*p.body = ordealpb.StorePacket{Raft: messages[:0]}
		if len(o.spare) < sparePacketsMax {
			o.spare = append(o.spare, p.body)
		}
	}
	clear(o.packets)
	o.packets = o.packets[:0]
	clear(o.envelopes)
	o.envelopes = o.envelopes[:0]
	o.encoded = o.encoded[:0]
	if cap(o.encoded) > packetMax {
		o.encoded = nil // do not keep the memory of a burst
	}
	return sends
}
