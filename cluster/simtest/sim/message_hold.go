package sim

import (
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/system/store"
	"ordeal/world"
)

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
func (mf *messageFilter) HoldMessages(selector target.MessageSelector) target.MessageHold {
	h := &messageHold{spec: selector}
	mf.holds = append(mf.holds, h)
	mf.updateFilter()
	return target.MessageHold{Caught: h.caught, Release: func() { mf.releaseHold(h) }}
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
func (mf *messageFilter) releaseHold(h *messageHold) {
	mf.holds = xslices.Without(mf.holds, h)
	mf.updateFilter()
	for _, p := range h.packets {
		if payload := mf.holdFromPacket(p.from, p.to, p.payload); payload != nil {
			mf.sim.World.Forward(p.from, p.to, payload)
		}
	}
}

// holdFromPacket is the part of filterPacket that applies the holds.
func (mf *messageFilter) holdFromPacket(from, to world.Addr, payload []byte) []byte {
	for _, h := range mf.holds {
		if payload == nil || !mf.isFilteredLink(from.Node, to.Node) {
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
