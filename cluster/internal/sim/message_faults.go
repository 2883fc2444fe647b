package sim

import (
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/event"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/raft"
	"ordeal/system/store"
	"ordeal/world"
)

// messageHolds is the component of [Sim] that holds back chosen messages between stores, to deliver
// them later.
type messageHolds struct {
	sim *Sim
	// holds lists the active holds. Each sees only the messages that the earlier ones let pass.
	holds []*messageHold
	// drops lists the active drops, which apply before the holds.
	drops []*activeDrop
	// garblers lists the active damages, which apply first.
	garblers []*garbler
}

// messageHold is an active message hold and the packets that it has caught.
type messageHold struct {
	// spec selects the messages. A hold on a snapshot learns its store from the first snapshot
	// seen.
	spec target.MessageSelector
	// stream identifies the first snapshot seen.
	stream uint64
	// packets holds the caught packets, in the order in which they were sent.
	packets []heldPacket
}

// heldPacket is a packet that is being held back.
type heldPacket struct {
	// from is the sender.
	from world.Addr
	// to is the receiver.
	to world.Addr
	// payload holds only the held messages of the original packet.
	payload []byte
}

// HoldMessages implements target.Internals.
func (mh *messageHolds) HoldMessages(selector target.MessageSelector) target.MessageHold {
	h := &messageHold{spec: selector}
	mh.holds = append(mh.holds, h)
	mh.updateFilter()
	return target.MessageHold{Caught: h.caught, Release: func() { mh.releaseHold(h) }}
}

// caught returns the number of held packets, and the receiver of the last one.
func (h *messageHold) caught() (n uint64, to world.NodeID) {
	if len(h.packets) == 0 {
		return 0, 0
	}
	return uint64(len(h.packets)), h.packets[len(h.packets)-1].to.Node
}

// releaseHold ends a hold, and forwards its packets in their original order, unless another hold
// catches them.
func (mh *messageHolds) releaseHold(h *messageHold) {
	mh.holds = xslices.Without(mh.holds, h)
	mh.updateFilter()
	for _, p := range h.packets {
		if payload := mh.holdFromPacket(p.from, p.to, p.payload); payload != nil {
			mh.sim.World.Forward(p.from, p.to, payload)
		}
	}
}

// updateFilter makes the world filter its packets only while that is needed.
func (mh *messageHolds) updateFilter() {
	mh.sim.setFault(allLinks, faultDrops, len(mh.drops) > 0)
	if len(mh.holds)+len(mh.drops)+len(mh.garblers) > 0 {
		mh.sim.World.SetMessageFilter(mh.filterPacket)
	} else {
		mh.sim.World.SetMessageFilter(nil)
	}
}

// CanDeliver implements event.View. It applies the rules that drop and hold real messages: those of
// the network and those of filterPacket.
func (mh *messageHolds) CanDeliver(from, to world.NodeID, m event.Message) bool {
	if !mh.sim.World.Delivers(from, to) || mh.mayDrop(to, m) {
		return false
	}
	if !mh.isFilteredLink(from, to) {
		return true
	}
	blocks := func(h *messageHold) bool { return h.action(from, to, m) != store.FilterPass }
	return !slices.ContainsFunc(mh.holds, blocks)
}

// isFilteredLink reports whether holds apply to the link. They apply only between two different
// stores.
func (mh *messageHolds) isFilteredLink(from, to world.NodeID) bool {
	return from != to && mh.sim.store(from) != nil && mh.sim.store(to) != nil
}

// filterPacket removes the held and dropped messages from a packet. It returns nil if none is left.
func (mh *messageHolds) filterPacket(from, to world.Addr, payload []byte) []byte {
	for _, g := range mh.garblers {
		payload = mh.garble(g, from, to, payload)
	}
	return mh.holdFromPacket(from, to, mh.dropFromPacket(from.Node, to.Node, payload))
}

// holdFromPacket is the part of filterPacket that applies the holds.
func (mh *messageHolds) holdFromPacket(from, to world.Addr, payload []byte) []byte {
	for _, h := range mh.holds {
		if payload == nil || !mh.isFilteredLink(from.Node, to.Node) {
			break
		}
		sent, kept := store.FilterPacket(payload, func(m event.Message) store.FilterAction {
			awaitsSnapshot := h.spec.Kind == target.HeldSnapshot && h.stream == 0
			if awaitsSnapshot && m.Region == h.spec.Region && m.Kind == event.MessageSnapshot {
				h.stream = m.Stream
				h.spec.Store = to.Node
			}
			return h.action(from.Node, to.Node, m)
		})
		payload = sent
		if kept != nil {
			h.packets = append(h.packets, heldPacket{from: from, to: to, payload: slices.Clip(kept)})
		}
	}
	return payload
}

// action returns what the hold does with a message. It has no side effects.
func (h *messageHold) action(from, to world.NodeID, m event.Message) store.FilterAction {
	inRegion := m.Region == h.spec.Region
	switch h.spec.Kind {
	case target.HeldLog:
		toStore := h.spec.Store == 0 || to == h.spec.Store // 0 selects all stores
		if inRegion && toStore && m.Kind == event.MessageLog {
			return store.FilterHold
		}
	case target.HeldVotes:
		switch {
		case inRegion && from == h.spec.Store && m.Kind == event.MessageVote:
			return store.FilterHold
		case inRegion && to == h.spec.Store:
			return store.FilterDrop
		}
	case target.HeldSnapshot:
		switch {
		case to != h.spec.Store || m.Kind != event.MessageSnapshot:
			return store.FilterPass
		case m.Stream == h.stream:
			return store.FilterHold
		default:
			return store.FilterDrop // a later snapshot would supersede the held one
		}
	}
	return store.FilterPass
}

// MessageType is the type of a message between stores, or between a store and PD. The type of a Raft
// message has the library's name, such as "MsgApp". That of another message between peers has the
// name of its field in ordealpb.ExtraMessage, such as "hibernate". See also [PDRequest] and
// [PDResponse].
type MessageType string

// The types of the remaining messages between stores.
const (
	SnapshotChunk MessageType = "snapshot chunk"
	SnapshotAck   MessageType = "snapshot acknowledgment"
	MergeQuery    MessageType = "merge query"
	MergeAnswer   MessageType = "merge answer"
	RemovalNotice MessageType = "removal notice"
)

// PDRequest returns the type of a store's request, given its field in ordealpb.PDRequest.
func PDRequest(field string) MessageType { return MessageType(field + " request") }

// PDResponse returns the type of PD's response or command, given its field in ordealpb.PDResponse.
func PDResponse(field string) MessageType { return MessageType(field + " response") }

// Name returns the type as target.DropSelector names it, such as "snapshot-chunk".
func (t MessageType) Name() string { return typeNames.Replace(string(t)) }

// typeNames implements MessageType.Name.
var typeNames = strings.NewReplacer(" ", "-", "_", "-")

// activeDrop is a drop that is in effect.
type activeDrop struct {
	target.DropSelector
	// count is the number of messages that it has dropped.
	count uint64
}

// DropMessages implements target.Internals. A merge query and its answer belong to the source. The
// links count as degraded meanwhile, so that no invariant expects progress.
func (mh *messageHolds) DropMessages(selector target.DropSelector) (stop func() (dropped uint64)) {
	d := &activeDrop{DropSelector: selector}
	mh.drops = append(mh.drops, d)
	mh.updateFilter()
	return func() uint64 {
		mh.drops = xslices.Without(mh.drops, d)
		mh.updateFilter()
		return d.count
	}
}

// mayDrop reports whether a drop may apply to a message for the given receiver.
func (mh *messageHolds) mayDrop(to world.NodeID, m event.Message) bool {
	return slices.ContainsFunc(mh.drops, func(d *activeDrop) bool { return d.covers(to, m.Region) })
}

// covers reports whether the drop applies to some messages of a region for the given receiver. A
// region of 0 stands for any.
func (d *activeDrop) covers(to world.NodeID, region uint64) bool {
	return (d.To == 0 || d.To == uint64(to)) && (d.Region == 0 || region == 0 || d.Region == region)
}

// dropFromPacket returns a packet without the messages that the drops select, or nil if the whole
// packet is dropped. A packet that cannot be decoded is returned unchanged.
func (mh *messageHolds) dropFromPacket(from, to world.NodeID, payload []byte) []byte {
	if !mh.mayDrop(to, event.Message{}) {
		return payload
	}
	dropped := false
	shouldDrop := func(t MessageType, region uint64) bool {
		for _, d := range mh.drops {
			if d.covers(to, region) && d.Type == t.Name() {
				d.count++
				dropped = true
				return true
			}
		}
		return false
	}

	switch {
	case mh.sim.store(to) != nil:
		packet := &ordealpb.StorePacket{}
		if wire.Unmarshal(payload, packet) == nil {
			dropFromStorePacket(packet, shouldDrop)
		}
		if dropped {
			return wire.Marshal(packet)
		}
	case mh.sim.store(from) != nil:
		req := &ordealpb.PDRequest{}
		isValid := wire.Unmarshal(payload, req) == nil
		if isValid && shouldDrop(PDRequest(wire.BodyName(req)), req.GetRegionHeartbeat().GetRegion().GetId()) {
			return nil
		}
	}
	return payload
}

// dropFromStorePacket removes the messages from p for which shouldDrop returns true.
func dropFromStorePacket(p *ordealpb.StorePacket, shouldDrop func(t MessageType, region uint64) bool) {
	p.Raft = slices.DeleteFunc(p.Raft, func(m *ordealpb.RaftMessage) bool {
		return shouldDrop(typeOfPeerMessage(m), m.GetRegionId())
	})
	p.SnapshotChunks = slices.DeleteFunc(p.SnapshotChunks, func(c *ordealpb.SnapshotChunk) bool {
		return shouldDrop(SnapshotChunk, c.GetRegionId())
	})
	p.SnapshotAcks = slices.DeleteFunc(p.SnapshotAcks, func(a *ordealpb.SnapshotAck) bool {
		return shouldDrop(SnapshotAck, a.GetRegionId())
	})
	p.MergeQueries = slices.DeleteFunc(p.MergeQueries, func(q *ordealpb.MergeQuery) bool {
		return shouldDrop(MergeQuery, q.GetSourceId())
	})
	p.MergeAnswers = slices.DeleteFunc(p.MergeAnswers, func(a *ordealpb.MergeAnswer) bool {
		return shouldDrop(MergeAnswer, a.GetSourceId())
	})
	if p.Pd != nil && shouldDrop(PDResponse(wire.BodyName(p.Pd)), p.Pd.GetRegionHeartbeat().GetRegionId()) {
		p.Pd = nil
	}
}

// typeOfPeerMessage returns the type of a message between two peers, or "" if it is malformed.
func typeOfPeerMessage(m *ordealpb.RaftMessage) MessageType {
	switch {
	case m.GetIsTombstone():
		return RemovalNotice
	case m.GetExtra() != nil:
		return MessageType(wire.BodyName(m.GetExtra()))
	}
	msg := &raft.Message{}
	if wire.Unmarshal(m.GetMessage(), msg) != nil {
		return ""
	}
	return MessageType(msg.GetType().String())
}

// garbleOdds is the number of packets of which one is garbled, on average.
const garbleOdds = 4

// garbler is one call of GarbleMessages.
type garbler struct {
	// rng chooses the packets.
	rng *rand.Rand
	// count is the number of garbled packets.
	count uint64
}

// GarbleMessages implements target.Internals.
func (mh *messageHolds) GarbleMessages(rng *rand.Rand) (stop func() (garbled uint64)) {
	g := &garbler{rng: rng}
	mh.garblers = append(mh.garblers, g)
	mh.updateFilter()
	return func() uint64 {
		mh.garblers = xslices.Without(mh.garblers, g)
		mh.updateFilter()
		return g.count
	}
}

// garble returns the payload to send. For some packets it corrupts the snapshot chunks, and sends a
// copy of the Raft messages and chunks to a wrong store, as if that store had reused an address.
func (mh *messageHolds) garble(g *garbler, from, to world.Addr, payload []byte) []byte {
	rng := g.rng
	if !mh.isFilteredLink(from.Node, to.Node) || rng.IntN(garbleOdds) > 0 {
		return payload
	}
	g.count++
	packet := wire.MustDecode[ordealpb.StorePacket](payload)
	stores := mh.sim.Stores()
	if wrong := stores[rng.IntN(len(stores))]; wrong != to.Node {
		stray := wire.Marshal(&ordealpb.StorePacket{
			ClusterId:      packet.GetClusterId(),
			Generation:     packet.GetGeneration(),
			Raft:           packet.GetRaft(),
			SnapshotChunks: packet.GetSnapshotChunks(),
		})
		mh.sim.World.RunAfterStep(func() { mh.sim.World.Forward(from, world.Addr{Node: wrong}, stray) })
	}

	for _, c := range packet.GetSnapshotChunks() {
		switch {
		case len(c.Data) > 0 && rng.IntN(2) == 0:
			c.Data[xrand.Between(rng, 0, len(c.Data)-1)]++
		case rng.IntN(3) > 0:
			// The chunk loses its pairs but remains valid. Only the stream's checksum reveals that.
			c.Data = nil
			c.Checksum = xxhash.Sum64(c.Header)
		default:
			c.Id = rng.Uint64()
		}
	}
	return wire.Marshal(packet)
}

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
