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

// getOrCreate returns the packet for a member.
func (ps *packets) getOrCreate(to uint64) *ordealpb.PDPacket {
	for _, l := range *ps {
		if l.to == to {
			return l.body
		}
	}
	*ps = append(*ps, packet{to: to, body: &ordealpb.PDPacket{}})
	return (*ps)[len(*ps)-1].body
}

// add appends a Raft message to the packet for its recipient.
func (ps *packets) add(m *raft.Message) {
	p := ps.getOrCreate(m.GetTo())
	p.Raft = append(p.Raft, wire.Marshal(m))
}

// take returns one packet from the sender for each member, and empties the list.
func (ps *packets) take(sender *replica) []world.Send {
	out := make([]world.Send, 0, len(*ps))
	for _, l := range *ps {
		l.body.ClusterId = sender.clusterID
		req := &ordealpb.PDRequest{PdPacket: l.body, SenderVersions: sender.versionReport()}
		out = append(out, world.Send{To: addrOfMember(l.to), Payload: wire.Marshal(req)})
	}
	*ps = nil
	return out
}
