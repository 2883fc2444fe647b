package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestRegionState(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"one entry, two regions", checkState, func(v *Observer) {
			v.RegionState.Tell(event.RegionState{Store: 1, Region: 7, Index: 10, Changed: true, State: "frozen"})
			v.RegionState.Tell(event.RegionState{Store: 2, Region: 7, Index: 10, Changed: true, State: "thawed"})
		}},
		{"a snapshot that forgets a merge", checkState, func(v *Observer) {
			v.RegionState.Tell(event.RegionState{Store: 1, Region: 7, Index: 10, Changed: true, State: "frozen"})
			v.RegionState.Tell(event.RegionState{Store: 1, Region: 7, Index: 12, Changed: false, State: "frozen"})
			v.RegionState.Tell(event.RegionState{Store: 2, Region: 7, Index: 12, Changed: false, State: "thawed"})
		}},
		{"a disk that has an older region than its applied index", checkState, func(v *Observer) {
			v.RegionState.Tell(event.RegionState{Store: 1, Region: 7, Index: 10, Changed: true, State: "v2"})
			v.RegionState.Tell(event.RegionState{Store: 1, Region: 7, Index: 20, Changed: true, State: "v3"})
			v.RegionState.Tell(event.RegionState{Store: 1, Region: 7, Index: 20, Changed: false, State: "v2"})
		}},
		{"regions as their entries made them", nil, func(v *Observer) {
			v.RegionState.Tell(event.RegionState{Store: 1, Region: 7, Index: 9, Changed: false, State: "v1"})
			v.RegionState.Tell(event.RegionState{Store: 1, Region: 7, Index: 10, Changed: true, State: "v2"})
			v.RegionState.Tell(event.RegionState{Store: 1, Region: 7, Index: 20, Changed: true, State: "v3"})
			v.RegionState.Tell(event.RegionState{Store: 2, Region: 7, Index: 19, Changed: false, State: "v2"})
			v.RegionState.Tell(event.RegionState{Store: 2, Region: 7, Index: 20, Changed: true, State: "v3"})
			v.RegionState.Tell(event.RegionState{Store: 2, Region: 7, Index: 8, Changed: false, State: "v1"})
			v.RegionState.Tell(event.RegionState{Store: 2, Region: 8, Index: 20, Changed: false, State: "v8"})
		}},
	})
}
