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
	const typicalBytes = 48 // enough for a message without entries
	p.Raft = append(p.Raft, raft.AppendMessage(make([]byte, 0, typicalBytes), m))
}

// take returns one packet from the sender for each member, and empties the list.
func (ps *packets) take(sender *replica) []world.Send {
	if len(*ps) == 0 {
		return nil
	}
	out := make([]world.Send, 0, len(*ps))
	req := &ordealpb.PDRequest{SenderVersions: sender.versionReport()}
	for _, p := range *ps {
		p.body.ClusterId = sender.clusterID
		p.body.SyncMillis, p.body.DiskHealth = sender.disk.Report()
		sender.addWatermarks(world.NodeID(p.to), p.body)
		req.PdPacket = p.body
		out = append(out, world.Send{To: addrOfMember(p.to), Payload: wire.Marshal(req)})
	}
	clear(*ps)
	*ps = (*ps)[:0]
	return out
}
