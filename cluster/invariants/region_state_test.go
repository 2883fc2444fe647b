package invariants

import (
	"testing"

	"github.com/stretchr/testify/require"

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

func TestComponentOfARegionThatDiffers(t *testing.T) {
	t.Parallel()
	const was = "r7 [a,b) v2 c3 {s1:1,s2:2}"
	for now, want := range map[string]string{
		"r7 [a,c) v2 c3 {s1:1,s2:2}":                                  inSplit,
		"r7 [a,b) v2 c4 {s1:1}":                                       inMembers,
		"r7 [a,b) v2 c3 {s1:1,s3:3}":                                  inMembers,
		was + ", joint until that is done":                            inMembers,
		was + ", merging since 5/6 with r8 [b,) v1 c1 {s1:3}, from 4": inMerge,
		was + ", r9 into r7 at v2":                                    inMerge,
	} {
		require.Equal(t, want, partOf(regionState{1, was}, regionState{2, now}), now)
		require.Equal(t, want, partOf(regionState{2, now}, regionState{1, was}), now)
		require.NotEmpty(t, changedIn[want])
	}
}
