package view

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/nemesis/target"
)

func TestRegionAwaitsMissedSplit(t *testing.T) {
	t.Parallel()
	replica := func(id, version uint64, start, end string) event.Peer {
		return event.Peer{Initialized: true, Region: &metapb.Region{
			Id: id, StartKey: []byte(start), EndKey: []byte(end), RegionEpoch: &metapb.RegionEpoch{Version: version},
			Peers: []*metapb.Peer{{StoreId: 1}, {StoreId: 2}, {StoreId: 3, Role: metapb.PeerRole_Learner}},
		}}
	}
	unsplit, child, parent := replica(7, 1, "", ""), replica(8, 2, "", "m"), replica(7, 2, "m", "")
	awaited := func(s Store) []uint64 {
		regions := Regions([]Store{{ID: 1, Up: true, Peers: []event.Peer{child, parent}}, s})
		require.Empty(t, regions[1].Awaits)
		child := ForNemesis(regions, func(uint64) bool { return false })[0]
		require.Equal(t, len(child.Awaits) > 0, slices.Contains(child.Waiting, s.ID))
		return child.Awaits
	}
	require.Equal(t, []uint64{7}, awaited(Store{ID: 2, Up: true, Peers: []event.Peer{unsplit}}))
	require.Empty(t, awaited(Store{ID: 2, Up: true, Peers: []event.Peer{parent}}), "nothing is in the way")
	require.Empty(t, awaited(Store{ID: 2, Peers: []event.Peer{unsplit}}), "the store is down")
	require.Empty(t, awaited(Store{ID: 3, Up: true, Peers: []event.Peer{unsplit}}), "a learner")
	require.Empty(t, awaited(Store{ID: 4, Up: true, Peers: []event.Peer{unsplit}}), "no member")
}

func TestGapOrOverlap(t *testing.T) {
	t.Parallel()
	span := func(start, end string) target.Region { return target.Region{Start: []byte(start), End: []byte(end)} }
	for _, tc := range []struct {
		name    string
		regions []target.Region
		want    string
	}{
		{name: "complete", regions: []target.Region{span("", "m"), span("m", "")}},
		{name: "gap", regions: []target.Region{span("", "m"), span("n", "")}, want: "no region contains the key m"},
		{name: "no end", regions: []target.Region{span("", "m")}, want: "no region contains the key m"},
		{
			name:    "overlap",
			regions: []target.Region{span("", "n"), span("m", "")},
			want:    "two regions contain the key m",
		},
		{
			name:    "after the end",
			regions: []target.Region{span("", ""), span("m", "")},
			want:    "two regions contain the key m",
		},
	} {
		t.Run(tc.name, func(t *testing.T) { require.Equal(t, tc.want, GapOrOverlap(tc.regions)) })
	}
}
