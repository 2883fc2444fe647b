package store

import (
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
	"ordeal/world"
)

// outbox collects a turn's messages by destination, in order of first use, into one packet for each store, or several
// if they don't fit. Raft messages, of which there are many, are encoded at once, into memory that is reused in the
// next turn.
type outbox struct {
	packets []outPacket
	free    [][]byte
}

type outPacket struct {
	to   world.Addr
	raft []byte
	// rest is everything that is no Raft message, or nil. It has about restBytes.
	rest      *ordealpb.StorePacket
	restBytes int
}

// packetMax is how large a packet may get before the next one is started. After an outage all regions may send much to
// a store at once, and a world limits the size of a packet.
const packetMax = 4 << 20

// packetRoomMax bounds the memory that is kept for a later packet.
const packetRoomMax = 256 << 10

func (o *outbox) add(to world.Addr, m *ordealpb.RaftMessage) {
	p := o.at(to)
	p.raft = wire.AppendRaft(p.raft, m)
}

// packet returns the part of a store's packet that is not Raft messages. The caller adds about so many bytes to it.
func (o *outbox) packet(to world.Addr, bytes int) *ordealpb.StorePacket {
	p := o.at(to)
	if p.rest == nil {
		p.rest = &ordealpb.StorePacket{}
	}
	p.restBytes += bytes
	return p.rest
}

// at returns the packet for a store that is being filled.
func (o *outbox) at(to world.Addr) *outPacket {
	for i := len(o.packets) - 1; i >= 0; i-- {
		if p := &o.packets[i]; p.to == to {
			if len(p.raft)+p.restBytes < packetMax {
				return p
			}
			break
		}
	}
	p := outPacket{to: to}
	if n := len(o.free); n > 0 {
		p.raft, o.free = o.free[n-1], o.free[:n-1]
	}
	o.packets = append(o.packets, p)
	return &o.packets[len(o.packets)-1]
}

// take empties the outbox and appends what was in it to sends, packet by packet.
func (o *outbox) take(sends []world.Send, clusterID uint64) []world.Send {
	for i := range o.packets {
		p := &o.packets[i]
		var rest []byte
		if p.rest != nil {
			rest = wire.Marshal(p.rest)
		}
		payload := append(make([]byte, 0, len(p.raft)+len(rest)+wire.ClusterIDSizeMax), p.raft...)
		sends = append(sends, world.Send{To: p.to, Payload: wire.AppendClusterID(append(payload, rest...), clusterID)})
		if cap(p.raft) <= packetRoomMax {
			o.free = append(o.free, p.raft[:0])
		}
	}
	clear(o.packets)
	o.packets = o.packets[:0]
	return sends
}
