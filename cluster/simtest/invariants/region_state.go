package invariants

import (
	"fmt"

	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/world"
)

var checkState = newCheck("region states differ at one applied index",
	"Replicas with the same applied index agree on their region's range, members and merge state.")

// regionState is a region's state and the first store that reported it.
type regionState struct {
	// store is the store that reported the state.
	store world.NodeID
	// state is a text that is equal for equal states.
	state string
}

func init() { register(watchRegionStates) }

// watchRegionStates compares the replicated state that the data hashes do not cover, such as a
// prepared merge and the merge history.
func watchRegionStates(ob *Observer) { event.On(&ob.RegionState, ob.compareState) }

// compareState checks a peer's region state at e.Index. If e.Changed is set, that entry produced
// the state. Otherwise the peer loaded the state from disk or a snapshot, and it must equal the
// result of the last change up to that index.
func (ob *Observer) compareState(e event.RegionState) {
	known := &ob.region(e.Region).states
	if e.Changed {
		known.put(e.Index, regionState{store: e.Store, state: e.State}, statesMax, ob.clock())
	}
	i, found := known.find(e.Index)
	if !found {
		// Use the last change before the index.
		i--
	}
	if i < 0 {
		return // older than the recorded history
	}
	ob.countCheck(checkState)
	if last := known.values[i]; last.state != e.State {
		action := fmt.Sprintf("loaded the region from disk or a snapshot at index %d", e.Index)
		if e.Changed {
			action = "applied the same entry"
		}
		ob.fail(checkState,
			eventAt(known.insertedAt[i], "%s applied entry %d of %s and had %s", phrase.Store(last.store),
				known.keys[i], phrase.Region(e.Region), last.state),
			ob.eventNow("%s %s and has %s", phrase.Store(e.Store), action, e.State))
	}
}
