package pd

import (
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
	"ordeal/raft"
	"ordeal/world"
)

// packets collects the outgoing packet for each member, in order of first use.
type packets []packet

type packet struct {
	to   uint64
	body *ordealpb.PDPacket
}

// of returns the packet for a member.
func (b *packets) of(to uint64) *ordealpb.PDPacket {
	for _, l := range *b {
		if l.to == to {
			return l.body
		}
	}
	*b = append(*b, packet{to: to, body: &ordealpb.PDPacket{}})
	return (*b)[len(*b)-1].body
}

func (b *packets) add(m *raft.Message) {
	p := b.of(m.GetTo())
	p.Raft = append(p.Raft, wire.Marshal(m))
}

// take returns one packet for each member and empties the list.
func (b *packets) take(clusterID uint64) []world.Send {
	out := make([]world.Send, 0, len(*b))
	for _, l := range *b {
		l.body.ClusterId = clusterID
		out = append(out, world.Send{To: memberAt(l.to), Payload: wire.Marshal(&ordealpb.PDRequest{PdPacket: l.body})})
	}
	*b = nil
	return out
}
