package invariants

import (
	"fmt"

	"ordeal/internal/event"
	"ordeal/world"
)

var checkIDs = property("id used twice",
	"The placement driver gives each id once.")

// idsMax is the number of IDs that are remembered. The highest are kept.
const idsMax = 1 << 17

// idOwner identifies the user of an ID: a region, a region's peer on a store, or nothing if the ID
// was allocated but is unused.
type idOwner struct {
	region uint64
	store  world.NodeID
}

func (o idOwner) String() string {
	switch {
	case o.region == 0:
		return "one that PD allocated and nothing uses"
	case o.store == 0:
		return fmt.Sprintf("that of region %d", o.region)
	}
	return fmt.Sprintf("that of the peer of region %d on store %d", o.region, o.store)
}

func watchIDs(v *Observer) {
	v.RegionChanged.On(func(e event.RegionChanged) {
		for _, m := range e.Region.GetPeers() {
			v.IDUsed(m.GetId(), e.Region.GetId(), world.NodeID(m.GetStoreId()))
		}
		v.IDUsed(e.Region.GetId(), e.Region.GetId(), 0)
	})
}

// IDUsed records that id belongs to a region's peer on a store, or to the region itself if store is
// 0. A region of 0 means that the ID was allocated but is unused.
func (v *Observer) IDUsed(id, region uint64, store world.NodeID) {
	is := idOwner{region, store}
	v.countCheck(checkIDs)
	if first, since := v.ids.put(id, is, idsMax, v.clock()); first != is {
		v.fail(checkIDs,
			eventAt(since, "the placement driver gave id %d: it is %s", id, first),
			v.eventNow("it gave the same id again: it is %s", is))
	}
}
