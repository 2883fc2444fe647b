package sim

import (
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/nemesis/target"
	"ordeal/raft"
	"ordeal/world"
)

// otherClusterOffset is the amount by which the other cluster's peer IDs, epochs and terms are
// higher.
const otherClusterOffset = 1 << 20

// SendAsOtherCluster implements target.Internals. If the messages came from this cluster, each
// of them would destroy a replica or replace the region in PD.
func (c *Sim) SendAsOtherCluster(r target.Region) (sent int) {
	// The other cluster has a region with the same ID and range, on stores with the same IDs. It is
	// ahead in every respect, so only the cluster ID is a reason to ignore its messages.
	id := c.clusterID() + 1
	local := c.region(r.ID)
	foreign := proto.CloneOf(local)
	foreign.RegionEpoch.ConfVer += otherClusterOffset
	foreign.RegionEpoch.Version += otherClusterOffset
	for _, p := range foreign.GetPeers() {
		p.Id += otherClusterOffset
	}
	leader := region.FindPeer(foreign, uint64(r.Leader))
	send := func(to world.NodeID, m proto.Message) {
		c.World.Forward(world.Addr{Node: r.Leader}, world.Addr{Node: to}, wire.Marshal(m))
		sent++
	}

	for i, p := range local.GetPeers() {
		// Half of the peers are told that they were removed. The others receive a message for a
		// newer peer on their store.
		m := &ordealpb.RaftMessage{RegionId: r.ID, RegionEpoch: foreign.GetRegionEpoch(), FromPeer: leader}
		if i%2 == 0 {
			m.ToPeer = foreign.GetPeers()[i]
			m.Message = wire.Marshal(&raft.Message{})
		} else {
			m.ToPeer = p
			m.IsTombstone = true
		}
		if to := world.NodeID(p.GetStoreId()); c.store(to) != nil {
			send(to, &ordealpb.StorePacket{ClusterId: id, Raft: []*ordealpb.RaftMessage{m}})
		}
	}

	if to := c.PDLeader(); to != 0 {
		heartbeat := &pdpb.RegionHeartbeatRequest{
			Header: &pdpb.RequestHeader{ClusterId: id},
			Region: foreign,
			Leader: leader,
			Term:   r.Term + otherClusterOffset,
		}
		send(to, &ordealpb.PDRequest{Body: &ordealpb.PDRequest_RegionHeartbeat{RegionHeartbeat: heartbeat}})
	}
	return sent
}
