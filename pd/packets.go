package pd

import (
	"slices"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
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
	// slack is the least of its contents.
	slack world.Slack
}

// find returns the packet for a member, which it creates if necessary.
func (ps *packets) find(to uint64) *packet {
	i := slices.IndexFunc(*ps, func(p packet) bool { return p.to == to })
	if i < 0 {
		i = len(*ps)
		*ps = append(*ps, packet{to: to, body: &ordealpb.PDPacket{}, slack: world.FullSlack})
	}
	return &(*ps)[i]
}

// getOrCreate returns the packet for a member, which is then sent without a delay.
func (ps *packets) getOrCreate(to uint64) *ordealpb.PDPacket {
	p := ps.find(to)
	p.slack = world.NoSlack
	return p.body
}

// add appends a Raft message to the packet for its recipient.
func (ps *packets) add(m *raft.Message, slack world.Slack) {
	p := ps.find(m.GetTo())
	const typicalBytes = 48 // enough for a message without entries
	p.body.Raft = append(p.body.Raft, raft.AppendMessage(make([]byte, 0, typicalBytes), m))
	p.slack = min(p.slack, slack)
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
		out = append(out, world.Send{To: addrOfMember(p.to), Payload: wire.Marshal(req), Slack: p.slack})
	}
	clear(*ps)
	*ps = (*ps)[:0]
	return out
}
