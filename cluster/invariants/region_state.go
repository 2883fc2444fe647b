package invariants

import (
	"ordeal/internal/event"
	"ordeal/world"
)

var checkState = newCheck("region states differ at one applied index",
	"Replicas with the same applied index agree on their region's range, members and merge state.")

// regionState is a region's state and the first store that reported it.
type regionState struct {
	store world.NodeID
	state string
}

func watchRegionStates(v *Observer) { v.RegionState.On(v.compareState) }

// compareState checks a peer's region state at e.Index. If e.Changed is set, that entry produced
// the state. Otherwise the peer loaded the state from disk or a snapshot, and it must equal the
// result of the last change up to that index.
func (ob *Observer) compareState(e event.RegionState) {
	known := &ob.region(e.Region).regions
	has := regionState{store: e.Store, state: e.State}
	i, found := known.find(e.Index)
	switch {
	case e.Changed:
		ob.countCheck(checkState)
		if first, since := known.put(e.Index, has, statesMax, ob.clock()); first.state != e.State {
			ob.fail(checkState,
				eventAt(since, "store %d applied entry %d of region %d and has %s", first.store, e.Index,
					e.Region, first.state),
				ob.eventNow("store %d applied the same entry and has %s", e.Store, e.State))
		}
		return
	case !found && i == 0:
		return // older than the recorded history
	case !found:
		i--
	}
	ob.countCheck(checkState)
	if last := known.values[i]; last.state != e.State {
		ob.fail(checkState,
			eventAt(known.insertedAt[i], "store %d applied entry %d of region %d and had %s", last.store,
				known.keys[i], e.Region, last.state),
			ob.eventNow("store %d loaded the region from disk or a snapshot at index %d and has %s", e.Store, e.Index, e.State))
	}
}
