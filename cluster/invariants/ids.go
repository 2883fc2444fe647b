package invariants

import (
	"fmt"

	"ordeal/internal/event"
	"ordeal/world"
)

var checkIDs = newCheck("ID allocated twice", "PD allocates each ID only once.")

// idsMax is the number of IDs that are remembered. The highest are kept.
const idsMax = 1 << 17

// idOwner identifies what an ID is used for: a region, or a region's peer on a store. The zero
// value means that the ID was allocated but is unused.
type idOwner struct {
	region uint64
	store  world.NodeID
}

func (o idOwner) String() string {
	switch {
	case o.region == 0:
		return "allocated but unused"
	case o.store == 0:
		return fmt.Sprintf("used by region %d", o.region)
	}
	return fmt.Sprintf("used by the peer of region %d on store %d", o.region, o.store)
}

func watchIDs(v *Observer) {
	v.RegionChanged.On(func(e event.RegionChanged) {
		for _, m := range e.Region.GetPeers() {
			v.RecordID(m.GetId(), e.Region.GetId(), world.NodeID(m.GetStoreId()))
		}
		v.RecordID(e.Region.GetId(), e.Region.GetId(), 0)
	})
}

// RecordID records that id belongs to a region's peer on a store, or to the region itself if store is
// zero. A zero region means that the ID was allocated but is unused.
func (ob *Observer) RecordID(id, region uint64, store world.NodeID) {
	is := idOwner{region, store}
	ob.countCheck(checkIDs)
	if first, since := ob.ids.put(id, is, idsMax, ob.clock()); first != is {
		ob.fail(checkIDs,
			eventAt(since, "PD allocated ID %d, which is %s", id, first),
			ob.eventNow("PD allocated the same ID again; the duplicate is %s", is))
	}
}
