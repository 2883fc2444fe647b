package sim

import (
	"slices"

	"ordeal/internal/event"
	"ordeal/nemesis"
	"ordeal/system/store"
	"ordeal/world"
)

// messageHold is an active message hold and the packets that it has caught.
type messageHold struct {
	spec nemesis.MessageSelector
	// stream identifies the first snapshot seen.
	stream  uint64
	packets []heldPacket
}

// heldPacket is a packet that is being held back.
type heldPacket struct {
	from, to world.Addr
	payload  []byte
}

// HoldMessages implements nemesis.HeldMessages.
func (c *Sim) HoldMessages(what nemesis.MessageSelector) {
	c.holds = append(c.holds, &messageHold{spec: what})
	c.World.SetMessageFilter(c.filterPacket)
}

// HeldCount implements nemesis.HeldMessages.
func (c *Sim) HeldCount() (n uint64, to world.NodeID) {
	for _, h := range c.holds {
		for _, l := range h.packets {
			n, to = n+1, l.to.Node
		}
	}
	return n, to
}

// ReleaseMessages implements nemesis.HeldMessages.
func (c *Sim) ReleaseMessages() {
	c.World.SetMessageFilter(nil)
	for _, h := range c.holds {
		for _, l := range h.packets {
			c.World.Forward(l.from, l.to, l.payload)
		}
	}
	c.holds = nil
}

// CanDeliver implements event.View. It applies the rules that drop and hold real messages: those of
// the network and those of filterPacket.
func (c *Sim) CanDeliver(from, to world.NodeID, m event.Message) bool {
	blocks := func(h *messageHold) bool { return h.action(from, to, m) != store.FilterPass }
	return c.World.Delivers(from, to) && !(c.isFilteredLink(from, to) && slices.ContainsFunc(c.holds, blocks))
}

// isFilteredLink reports whether holds apply to the link. They apply only between two different stores.
func (c *Sim) isFilteredLink(from, to world.NodeID) bool {
	return from != to && c.store(from) != nil && c.store(to) != nil
}

// filterPacket removes the held and dropped messages from a packet. It returns nil if none is left.
func (c *Sim) filterPacket(from, to world.Addr, payload []byte) []byte {
	for _, h := range c.holds {
		if payload == nil || !c.isFilteredLink(from.Node, to.Node) {
			break
		}
		sent, kept := store.FilterPacket(payload, func(m event.Message) store.FilterAction {
			if h.spec.Kind == nemesis.HeldSnapshot && h.stream == 0 && m.Region == h.spec.Region && m.Kind == event.MessageSnapshot {
				h.stream, h.spec.Store = m.Stream, to.Node
			}
			return h.action(from.Node, to.Node, m)
		})
		if payload = sent; kept != nil {
			h.packets = append(h.packets, heldPacket{from, to, slices.Clip(kept)})
		}
	}
	return payload
}

// action returns what the hold does with a message. It has no side effects.
func (h *messageHold) action(from, to world.NodeID, l event.Message) store.FilterAction {
	of := l.Region == h.spec.Region
	switch h.spec.Kind {
	case nemesis.HeldLog:
		if of && (to == h.spec.Store || h.spec.Store == 0) && l.Kind == event.MessageLog {
			return store.FilterHold
		}
	case nemesis.HeldVotes:
		switch {
		case of && from == h.spec.Store && l.Kind == event.MessageVote:
			return store.FilterHold
		case of && to == h.spec.Store:
			return store.FilterDrop
		}
	case nemesis.HeldSnapshot:
		switch {
		case to != h.spec.Store || l.Kind != event.MessageSnapshot:
		case l.Stream == h.stream:
			return store.FilterHold
		default:
			return store.FilterDrop // a later snapshot would supersede the held one
		}
	}
	return store.FilterPass
}
