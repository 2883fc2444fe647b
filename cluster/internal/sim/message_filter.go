package sim

import (
	"slices"

	"ordeal/internal/event"
	"ordeal/system/store"
	"ordeal/world"
)

// messageFilter is the component of [Sim] that garbles, drops and holds back chosen messages,
// in that order.
type messageFilter struct {
	sim *Sim
	// holds lists the active holds. Each sees only the messages that the earlier ones let pass.
	holds []*messageHold
	// drops lists the active drops.
	drops []*activeDrop
	// garblers lists the active calls of GarbleMessages.
	garblers []*garbler
}

// updateFilter makes the world filter its packets only while that is needed.
func (mf *messageFilter) updateFilter() {
	mf.sim.setFault(allLinks, faultDrops, len(mf.drops) > 0)
	if len(mf.holds)+len(mf.drops)+len(mf.garblers) > 0 {
		mf.sim.World.SetMessageFilter(mf.filterPacket)
	} else {
		mf.sim.World.SetMessageFilter(nil)
	}
}

// CanDeliver implements event.View. It applies the rules that drop and hold real messages: those of
// the network and those of filterPacket.
func (mf *messageFilter) CanDeliver(from, to world.NodeID, m event.Message) bool {
	if !mf.sim.World.Delivers(from, to) || mf.mayDrop(to, m) {
		return false
	}
	if !mf.isFilteredLink(from, to) {
		return true
	}
	blocks := func(h *messageHold) bool { return h.action(from, to, m) != store.FilterPass }
	return !slices.ContainsFunc(mf.holds, blocks)
}

// isFilteredLink reports whether holds apply to the link. They apply only between two different
// stores.
func (mf *messageFilter) isFilteredLink(from, to world.NodeID) bool {
	return from != to && mf.sim.store(from) != nil && mf.sim.store(to) != nil
}

// filterPacket removes the held and dropped messages from a packet. It returns nil if none is left.
func (mf *messageFilter) filterPacket(from, to world.Addr, payload []byte) []byte {
	for _, g := range mf.garblers {
		payload = mf.garble(g, from, to, payload)
	}
	return mf.holdFromPacket(from, to, mf.dropFromPacket(from.Node, to.Node, payload))
}
