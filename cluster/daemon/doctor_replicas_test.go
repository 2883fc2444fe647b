package daemon

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
)

// TestDoctorReadsOnlyDoubtfulRegions checks for which states of its replicas a region is read.
// Region 1 is at rest, and is the sample of store 1.
func TestDoctorReadsOnlyDoubtfulRegions(t *testing.T) {
	t.Parallel()
	asleep := replicaState{Leader: 1, Term: 5, Applied: 9, Hibernating: true}
	awake := replicaState{Leader: 1, Term: 5, Applied: 9}
	campaigning := replicaState{Term: 5, Applied: 9}
	// states holds the states of a region's replicas, by store.
	type states = map[uint64]replicaState
	for _, tc := range []struct {
		name     string
		states   states
		failing  bool
		wantRead bool
	}{
		{name: "at rest", states: states{1: asleep, 2: asleep, 3: asleep}},
		{name: "a follower is down", states: states{1: asleep, 2: asleep}},
		{name: "the sample fails", states: states{1: asleep, 2: asleep, 3: asleep}, failing: true, wantRead: true},
		{name: "the leader is down", states: states{2: asleep, 3: asleep}, wantRead: true},
		{name: "both followers are down", states: states{1: asleep}, wantRead: true},
		{name: "the leader is cut off", states: states{1: asleep, 2: campaigning, 3: campaigning}, wantRead: true},
		{name: "the followers are awake", states: states{1: asleep, 2: awake, 3: awake}, wantRead: true},
		{name: "awake", states: states{1: awake, 2: awake, 3: awake}, wantRead: true},
		{name: "older builds", wantRead: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			all := replicaStates{{region: 1, store: 1}: asleep, {region: 1, store: 2}: asleep}
			for store, s := range tc.states {
				all[replicaID{region: 2, store: store}] = s
			}
			voters := []uint64{1, 2, 3}
			var read []uint64
			probe := func(regions []RegionView) map[uint64]error {
				read = append(read, xslices.Map(regions, func(r RegionView) uint64 { return r.ID })...)
				if tc.failing {
					return map[uint64]error{regions[0].ID: errors.New("timeout")}
				}
				return nil
			}
			errs := all.readRegions([]RegionView{{ID: 1, Voters: voters}, {ID: 2, Voters: voters}}, probe)
			want := []uint64{1}
			if tc.wantRead {
				want = append(want, 2)
			}
			require.Equal(t, want, read)
			require.NotNil(t, errs, "nil would mean that no region was probed")
			require.Equal(t, tc.failing, errs[2] != nil)
		})
	}
}

// TestDoctorCorrectsAnOldReport checks that a replica which has caught up does not count as lagging
// until its hibernating leader reports to PD again.
func TestDoctorCorrectsAnOldReport(t *testing.T) {
	t.Parallel()
	asleep := replicaState{Leader: 1, Term: 5, Applied: 9, Hibernating: true}
	all := replicaStates{{region: 1, store: 4}: {Leader: 1, Term: 5, Applied: 8}}
	for store := range uint64(3) {
		all[replicaID{region: 1, store: store + 1}] = asleep
	}
	regions := []RegionView{{ID: 1, Voters: []uint64{1, 2, 3, 4, 5}, Down: []uint64{3, 4, 5}}}
	all.dropCaughtUp(regions)
	require.Equal(t, []uint64{4, 5}, regions[0].Down)
}
