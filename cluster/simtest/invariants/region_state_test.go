package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

// TestRegionState covers the invariant that replicas at the same applied index agree on the state
// of their region.
func TestRegionState(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "one entry yields different states",
			check: checkState,
			do: func(v *Observer) {
				event.Publish(&v.RegionState, event.RegionState{Store: 1, Region: 7, Index: 10, Changed: true, State: "frozen"})
				event.Publish(&v.RegionState, event.RegionState{
					Store:   2,
					Region:  7,
					Index:   10,
					Changed: true,
					State:   "unfrozen",
				})
			},
		},
		{
			name:  "snapshot omits the merge state",
			check: checkState,
			do: func(v *Observer) {
				event.Publish(&v.RegionState, event.RegionState{Store: 1, Region: 7, Index: 10, Changed: true, State: "frozen"})
				event.Publish(&v.RegionState, event.RegionState{
					Store:   1,
					Region:  7,
					Index:   12,
					Changed: false,
					State:   "frozen",
				})
				event.Publish(&v.RegionState, event.RegionState{
					Store:   2,
					Region:  7,
					Index:   12,
					Changed: false,
					State:   "unfrozen",
				})
			},
		},
		{
			name:  "state on disk is older than the applied index",
			check: checkState,
			do: func(v *Observer) {
				event.Publish(&v.RegionState, event.RegionState{Store: 1, Region: 7, Index: 10, Changed: true, State: "v2"})
				event.Publish(&v.RegionState, event.RegionState{Store: 1, Region: 7, Index: 20, Changed: true, State: "v3"})
				event.Publish(&v.RegionState, event.RegionState{Store: 1, Region: 7, Index: 20, Changed: false, State: "v2"})
			},
		},
		{
			name:  "states match their entries",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.RegionState, event.RegionState{Store: 1, Region: 7, Index: 9, Changed: false, State: "v1"})
				event.Publish(&v.RegionState, event.RegionState{Store: 1, Region: 7, Index: 10, Changed: true, State: "v2"})
				event.Publish(&v.RegionState, event.RegionState{Store: 1, Region: 7, Index: 20, Changed: true, State: "v3"})
				event.Publish(&v.RegionState, event.RegionState{Store: 2, Region: 7, Index: 19, Changed: false, State: "v2"})
				event.Publish(&v.RegionState, event.RegionState{Store: 2, Region: 7, Index: 20, Changed: true, State: "v3"})
				event.Publish(&v.RegionState, event.RegionState{Store: 2, Region: 7, Index: 8, Changed: false, State: "v1"})
				event.Publish(&v.RegionState, event.RegionState{Store: 2, Region: 8, Index: 20, Changed: false, State: "v8"})
			},
		},
	})
}
