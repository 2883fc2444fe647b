package invariants

import (
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/world"
)

var checkIDs = newCheck("ID allocated twice", "PD allocates each ID only once.")

// idsMax is the number of IDs that are remembered. The highest are kept.
const idsMax = 1 << 17

// idOwner identifies what an ID is used for: a region, or a region's peer on a store. The zero
// value means that the ID was allocated but is unused.
type idOwner struct {
	// region is the ID of the region.
	region uint64
	// store is the store of the peer, or 0 if the ID is that of the region itself.
	store world.NodeID
}

// describe returns the use of the ID, as in "used by region 7".
func (o idOwner) describe() phrase.Text {
	switch {
	case o.region == 0:
		return phrase.Format("allocated but unused")
	case o.store == 0:
		return phrase.Format("used by %s", phrase.Region(o.region))
	}
	return phrase.Format("used by the peer of %s on %s", phrase.Region(o.region), phrase.Store(o.store))
}

func init() { register(watchIDs) }

// watchIDs records the ID of each region and peer that a store reports. Regions and peers share one
// sequence of IDs.
func watchIDs(ob *Observer) {
	event.On(&ob.RegionChanged, func(e event.RegionChanged) {
		for _, m := range e.Region.GetPeers() {
			ob.RecordID(m.GetId(), e.Region.GetId(), world.NodeID(m.GetStoreId()))
		}
		ob.RecordID(e.Region.GetId(), e.Region.GetId(), 0)
	})
}

// RecordID records that id belongs to a region's peer on a store, or to the region itself if store
// is zero. A zero region means that the ID was allocated but is unused.
func (ob *Observer) RecordID(id, region uint64, store world.NodeID) {
	owner := idOwner{region: region, store: store}
	ob.countCheck(checkIDs)
	first, since := ob.ids.put(id, owner, idsMax, ob.clock())
	if first != owner {
		ob.fail(checkIDs,
			eventAt(since, "PD allocated ID %d, which is %s", id, first.describe()),
			ob.eventNow("PD allocated the same ID again; the duplicate is %s", owner.describe()))
	}
}
