package pd

import (
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/raft/watermark"
	"ordeal/world"
)

// Each member keeps the watermarks of the other members and of the stores; see package watermark.
// Stores report only to the leader, so the members share their tables. They do so outside the log,
// because the highest value is always the right one.

// checkWatermarks stops this member if a packet shows that its disk is an older copy. Otherwise it
// records the watermarks in the packet.
func (r *replica) checkWatermarks(from world.NodeID, p *ordealpb.PDPacket) {
	r.checkOwnWatermark(p.GetReceiverWatermark())
	r.learnWatermark(from, p.GetSenderWatermark())
	r.mergeWatermarks(p.GetWatermarks())
}

// mergeWatermarks is like checkWatermarks for the table of another node. It reports whether that node
// knows this member.
func (r *replica) mergeWatermarks(table []*ordealpb.NodeWatermark) (knowsSelf bool) {
	for _, w := range table {
		if w.GetNode() == r.self {
			r.checkOwnWatermark(w.GetWatermark(), w.GetEarlier())
			knowsSelf = true
			continue
		}
		r.learnWatermark(world.NodeID(w.GetNode()), w.GetEarlier())
		r.learnWatermark(world.NodeID(w.GetNode()), w.GetWatermark())
	}
	return knowsSelf
}

// checkOwnWatermark stops this member if its disk has never had one of the given watermarks.
func (r *replica) checkOwnWatermark(known ...uint64) {
	r.setWatermarkFloor()
	// A disk without a cluster version counts as empty, which is the concern of admission.go.
	if r.version != 0 {
		wire.Stop(r.watermarks.Check(known...))
	}
}

// setWatermarkFloor excludes the watermarks of lost members, whose IDs a rebuilt group reuses.
func (r *replica) setWatermarkFloor() {
	rebuilds := r.members.GetVersion() >> rebuildShift // see Rebuild.origin
	r.watermarks.SetFloor(rebuilds << watermark.FloorShift)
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
	p.ReceiverWatermark = r.watermarks.Of(to).GetWatermark()
	if r.ticks%watermark.SaveTicks < heartbeatTicks || r.group.Leader() == 0 {
		p.Watermarks = r.watermarks.Others()
	}
}

// addStoreWatermarks sets the watermarks in a packet to a store. The response to a store heartbeat also
// has those of the members.
func (r *replica) addStoreWatermarks(to world.NodeID, p *ordealpb.StorePacket) {
	known := r.watermarks.Of(to)
	p.ReceiverWatermark, p.ReceiverEarlierWatermark = known.GetWatermark(), known.GetEarlier()
	if p.GetPd().GetStoreHeartbeat() != nil {
		p.SenderWatermark = r.watermarks.Durable()
		p.Watermarks = r.watermarks.OfEach(xslices.Map(r.otherVoters(), addrOfMember))
	}
}

// saveWatermarks adds the table to this step's batch if a save is due.
func (r *replica) saveWatermarks() {
	r.setWatermarkFloor()
	if r.watermarks.SaveIfDue(r.batch, r.ticks, r.version) {
		r.mustSync = true
	}
}
