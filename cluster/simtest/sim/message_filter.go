package sim

import (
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
	if len(mf.holds)+len(mf.drops)+len(mf.garblers) > 0 {
		mf.sim.World.SetMessageFilter(mf.filterPacket)
	} else {
		mf.sim.World.SetMessageFilter(nil)
	}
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
