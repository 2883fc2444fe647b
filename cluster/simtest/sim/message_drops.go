package sim

import (
	"slices"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// activeDrop is a drop that is in effect.
type activeDrop struct {
	target.DropSelector
	// seen counts the selected messages, whether or not they were dropped.
	seen uint64
	// count is the number of messages that it has dropped.
	count uint64
}

// DropMessages implements target.Internals. A merge query and its answer belong to the source.
func (mf *messageFilter) DropMessages(selector target.DropSelector) (stop func() (dropped uint64)) {
	d := &activeDrop{DropSelector: selector}
	mf.drops = append(mf.drops, d)
	mf.updateFilter()
	return func() uint64 {
		mf.drops = xslices.Without(mf.drops, d)
		mf.updateFilter()
		return d.count
	}
}

// covers reports whether the drop applies to some messages of a region for the given receiver. A
// region of 0 stands for any.
func (d *activeDrop) covers(to world.NodeID, region uint64) bool {
	return (d.To == 0 || d.To == uint64(to)) && (d.Region == 0 || region == 0 || d.Region == region)
}

// dropFromPacket returns a packet without the messages that the drops select, or nil if the whole
// packet is dropped. A packet that cannot be decoded is returned unchanged.
func (mf *messageFilter) dropFromPacket(from, to world.NodeID, payload []byte) []byte {
	if !slices.ContainsFunc(mf.drops, func(d *activeDrop) bool { return d.covers(to, 0 /* region */) }) {
		return payload
	}
	dropped := false
	shouldDrop := func(t MessageType, region uint64) bool {
		for _, d := range mf.drops {
			if !d.covers(to, region) || d.Type != t.Name() {
				continue
			}
			if d.seen++; d.Nth == 0 || d.seen == d.Nth {
				d.count++
				dropped = true
				return true
			}
		}
		return false
	}

	switch {
	case mf.sim.store(to) != nil:
		packet := &ordealpb.StorePacket{}
		if wire.Unmarshal(payload, packet) == nil {
			dropFromStorePacket(packet, shouldDrop)
		}
		if dropped {
			return wire.Marshal(packet)
		}
	case mf.sim.store(from) != nil:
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
