package pd

import (
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
	"ordeal/raft"
	"ordeal/world"
)

// packets collects the outgoing packet for each member, in order of first use.
type packets []packet

// packet is the outgoing packet for one member.
type packet struct {
	// to is the ID of the member.
	to   uint64
	body *ordealpb.PDPacket
}

// getOrCreate returns the packet for a member.
func (ps *packets) getOrCreate(to uint64) *ordealpb.PDPacket {
	for _, p := range *ps {
		if p.to == to {
			return p.body
		}
	}
	body := &ordealpb.PDPacket{}
	*ps = append(*ps, packet{to: to, body: body})
	return body
}

// add appends a Raft message to the packet for its recipient.
func (ps *packets) add(m *raft.Message) {
	p := ps.getOrCreate(m.GetTo())
	p.Raft = append(p.Raft, wire.Marshal(m))
}

// take returns one packet from the sender for each member, and empties the list.
func (ps *packets) take(sender *replica) []world.Send {
	out := make([]world.Send, 0, len(*ps))
	for _, p := range *ps {
		p.body.ClusterId = sender.clusterID
		req := &ordealpb.PDRequest{PdPacket: p.body, SenderVersions: sender.versionReport()}
		out = append(out, world.Send{To: addrOfMember(p.to), Payload: wire.Marshal(req)})
	}
	*ps = nil
	return out
}
