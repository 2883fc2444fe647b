package sim

import (
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// heldWork is the component of [Sim] that keeps stores from applying entries.
type heldWork struct {
	// applyHolds lists the active holds of HoldApply.
	applyHolds []*applyHold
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
	return func() (entries uint64) {
		hw.applyHolds = xslices.Without(hw.applyHolds, h)
		//tidy:maporder the sum does not depend on the order
		for _, n := range h.waiting {
			entries += uint64(n)
		}
		return entries
	}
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
