package sim

import (
	"slices"

	"ordeal/internal/event"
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
