package sim

import (
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// heldWork is the component of [Sim] that keeps stores from applying entries or from running tasks.
type heldWork struct {
	sim *Sim
	// applyHolds lists the active holds of HoldApply.
	applyHolds []*applyHold
	// holdCounts counts the active holds of each store, including those of its tasks.
	holdCounts map[world.NodeID]int
}

// applyHold keeps a store from applying the entries of one region, or of target.AllRegions.
type applyHold struct {
	store  world.NodeID
	region uint64
	// waiting holds, by region, the largest number of entries that have waited at once.
	waiting map[uint64]int
}

// HoldApply implements target.Internals. After the release, replicas apply their entries by their
// next tick.
func (hw *heldWork) HoldApply(store world.NodeID, region uint64) (release func() (entries uint64)) {
	h := &applyHold{store: store, region: region, waiting: map[uint64]int{}}
	hw.applyHolds = append(hw.applyHolds, h)
	hw.countHolds(store, +1)
	return func() (entries uint64) {
		hw.applyHolds = xslices.Without(hw.applyHolds, h)
		hw.countHolds(store, -1)
		//tidy:maporder the sum does not depend on the order
		for _, n := range h.waiting {
			entries += uint64(n)
		}
		return entries
	}
}

// HoldTasks implements target.Internals.
func (hw *heldWork) HoldTasks(store world.NodeID) (release func() (tasks uint64)) {
	releaseTasks := hw.sim.World.HoldTasks(store)
	hw.countHolds(store, +1)
	return func() uint64 {
		hw.countHolds(store, -1)
		return releaseTasks()
	}
}

// countHolds changes the number of a store's holds.
func (hw *heldWork) countHolds(store world.NodeID, change int) {
	hw.holdCounts[store] += change
	hw.sim.setFault(store, faultHold, hw.holdCounts[store] > 0)
}

// holdsApply implements store.Config.HoldsApply for one store.
func (hw *heldWork) holdsApply(store world.NodeID, region uint64, entries int) (held bool) {
	for _, h := range hw.applyHolds {
		if h.store == store && (h.region == region || h.region == target.AllRegions) {
			h.waiting[region] = max(h.waiting[region], entries)
			held = true
		}
	}
	return held
}
