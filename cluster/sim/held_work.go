package sim

import (
	"slices"

	"ordeal/nemesis"
	"ordeal/world"
)

// heldWork is the component of [Sim] that keeps stores from applying entries or from running tasks.
type heldWork struct {
	sim *Sim
	// applyHolds lists the active holds of HoldApply.
	applyHolds []*applyHold
}

// applyHold keeps a store from applying the entries of one region, or of nemesis.AllRegions.
type applyHold struct {
	store  world.NodeID
	region uint64
	// waiting holds, by region, the largest number of entries that have waited at once.
	waiting map[uint64]int
}

// HoldApply implements nemesis.HeldWork.
func (hw *heldWork) HoldApply(store world.NodeID, region uint64) {
	hw.sim.beginFault(store, faultHold)
	hw.applyHolds = append(hw.applyHolds, &applyHold{store: store, region: region, waiting: map[uint64]int{}})
}

// HoldTasks implements nemesis.HeldWork.
func (hw *heldWork) HoldTasks(store world.NodeID) {
	hw.sim.beginFault(store, faultHold)
	hw.sim.World.HoldTasks(store)
}

// ReleaseWork implements nemesis.HeldWork. Replicas apply their entries by their next tick.
func (hw *heldWork) ReleaseWork() (entries, tasks uint64) {
	hw.sim.endFault(faultHold)
	for _, h := range hw.applyHolds {
		//tidy:maporder the sum does not depend on the order
		for _, n := range h.waiting {
			entries += uint64(n)
		}
	}
	hw.applyHolds = nil
	return entries, hw.sim.World.ReleaseTasks()
}

// holdsApply implements store.Config.HoldsApply for one store.
func (hw *heldWork) holdsApply(store world.NodeID, region uint64, entries int) bool {
	i := slices.IndexFunc(hw.applyHolds, func(h *applyHold) bool {
		return h.store == store && (h.region == region || h.region == nemesis.AllRegions)
	})
	if i < 0 {
		return false
	}
	waiting := hw.applyHolds[i].waiting
	waiting[region] = max(waiting[region], entries)
	return true
}
