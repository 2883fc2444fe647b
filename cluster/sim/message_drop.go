package sim

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/event"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/raft"
	"ordeal/world"
)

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
		if proto.Unmarshal(payload, packet) == nil {
			dropFromStorePacket(packet, shouldDrop)
		}
		if dropped {
			return wire.Marshal(packet)
		}
	case mh.sim.store(from) != nil:
		req := &ordealpb.PDRequest{}
		isValid := proto.Unmarshal(payload, req) == nil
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
	if proto.Unmarshal(m.GetMessage(), msg) != nil {
		return ""
	}
	return MessageType(msg.GetType().String())
}
