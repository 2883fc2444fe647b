package pd

import (
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
	"ordeal/raft/watermark"
	"ordeal/world"
)

// Each member keeps the watermarks of the other members and of the stores; see package watermark.
// Stores report only to the leader, so the members share their tables. They do so outside the log,
// because the highest value is always the right one.

// checkWatermarks stops this member if a packet shows that its disk is an older copy. Otherwise it
// records the watermarks in the packet.
func (r *replica) checkWatermarks(from world.NodeID, p *ordealpb.PDPacket) {
	// A rebuilt group reuses the IDs of the lost members, which a former member may remember.
	origin := r.members.GetVersion() >> rebuildShift << rebuildShift // see Rebuild.origin
	r.watermarks.SetFloor(origin)
	// A disk without a cluster version counts as empty, which is the concern of admission.go.
	if r.version != 0 {
		wire.Stop(r.watermarks.Check(p.GetReceiverWatermark()))
	}
	r.learnWatermark(from, p.GetSenderWatermark())
	for _, w := range p.GetWatermarks() {
		if w.GetNode() != r.self {
			r.learnWatermark(world.NodeID(w.GetNode()), w.GetWatermark())
		}
	}
}

// learnWatermark records the watermark of another node. If the table is full, the removed stores
// make room first. The table's own choice would be arbitrary, because the members repeat all
// watermarks to each other.
func (r *replica) learnWatermark(node world.NodeID, mark uint64) {
	if mark > 0 && r.watermarks.LacksRoomFor(node) {
		r.watermarks.Forget(r.isRemovedStore)
	}
	r.watermarks.Learn(node, mark)
}

// isRemovedStore reports whether a node is that of a tombstone, as of the applied index.
func (r *replica) isRemovedStore(node world.NodeID) bool {
	id := wire.StoreIDOfNode(uint64(node))
	if wire.StoreNodeID(id) != uint64(node) {
		return false // the node is a member of PD
	}
	raw, _ := r.eng.Get(numberedKey(prefixStore, id)) // a missing key decodes as a store that is up
	return wire.MustDecode[metapb.Store](raw).GetState() == metapb.StoreState_Tombstone
}

// addWatermarks sets the watermarks in a packet to another member. The whole table accompanies one
// heartbeat per save, and all packets of an election, so that a new leader has its voters' tables.
func (r *replica) addWatermarks(to world.NodeID, p *ordealpb.PDPacket) {
	p.SenderWatermark = r.watermarks.Durable()
	p.ReceiverWatermark = r.watermarks.Of(to)
	if r.ticks%watermark.SaveTicks < heartbeatTicks || r.group.Leader() == 0 {
		p.Watermarks = r.watermarks.Others()
	}
}

// saveWatermarks adds the table to this step's batch if a save is due.
func (r *replica) saveWatermarks() {
	if r.watermarks.SaveIfDue(r.batch, r.ticks, r.version) {
		r.mustSync = true
	}
}
