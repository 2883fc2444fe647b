package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
)

func TestMergeHistory(t *testing.T) {
	t.Parallel()
	var m *ordealpb.Merged
	require.Nil(t, findMerged(m, 7))
	m = appendMergeHistory(m, nil, &ordealpb.MergedRegion{Id: 7, Into: 8, Version: 5})
	other := appendMergeHistory(nil, nil, &ordealpb.MergedRegion{Id: 3, Into: 9, Version: 4})
	m = appendMergeHistory(m, other, &ordealpb.MergedRegion{Id: 9, Into: 8, Version: 6})
	// shared records are deduplicated
	m = appendMergeHistory(m, other, &ordealpb.MergedRegion{Id: 10, Into: 8, Version: 7})
	require.Len(t, m.GetRegions(), 4)
	require.Equal(t, uint64(9), findMerged(m, 3).GetInto())
	require.Equal(t, uint64(8), findMerged(m, 9).GetInto())
	require.Nil(t, findMerged(m, 8))
	require.Zero(t, m.GetForgotten())

	// The oldest records are evicted first, regardless of ID.
	for v := range uint64(MaxMerged) {
		m = appendMergeHistory(m, nil, &ordealpb.MergedRegion{Id: 1000 - v, Into: 8, Version: 8 + v})
	}
	require.Len(t, m.GetRegions(), MaxMerged)
	require.Nil(t, findMerged(m, 10))
	require.Equal(t, uint64(7), m.GetForgotten())
	require.NotNil(t, findMerged(m, 1000))
	later := appendMergeHistory(nil, m, &ordealpb.MergedRegion{Id: 2, Into: 8, Version: 999})
	require.Equal(t, uint64(8), later.GetForgotten(),
		"the target inherits the eviction watermark and evicts one more record")
}

// TestProvenOutcome checks which outcome of the merge of region 7 into region 8 can be deduced from
// one region's descriptor and merge history.
func TestProvenOutcome(t *testing.T) {
	t.Parallel()
	region := func(id uint64, start, end string, version, confVer uint64) *metapb.Region {
		return &metapb.Region{
			Id:          id,
			StartKey:    []byte(start),
			EndKey:      []byte(end),
			RegionEpoch: &metapb.RegionEpoch{Version: version, ConfVer: confVer},
		}
	}
	const source = 7
	const sourceVersion = 4 // after the PrepareMerge
	target := region(8, "m", "z", 5, 3)
	none := &ordealpb.Merged{}
	absorbedIt := appendMergeHistory(nil, nil, &ordealpb.MergedRegion{Id: source, Into: 8, Version: 6})
	for _, c := range []struct {
		name    string
		region  *metapb.Region
		history *ordealpb.Merged
		target  *metapb.Region
		want    ordealpb.MergeAnswer_Outcome
	}{
		{name: "unchanged target", region: target, history: none, target: target, want: ordealpb.MergeAnswer_UNKNOWN},
		{
			name:    "an older state of the target",
			region:  region(8, "m", "", 4, 3),
			history: none,
			target:  target,
			want:    ordealpb.MergeAnswer_UNKNOWN,
		},
		{
			name:    "target with different members",
			region:  region(8, "m", "z", 5, 4),
			history: none,
			target:  target,
			want:    ordealpb.MergeAnswer_NOT_MERGED,
		},
		{
			name:    "target with a different range",
			region:  region(8, "m", "p", 6, 3),
			history: none,
			target:  target,
			want:    ordealpb.MergeAnswer_NOT_MERGED,
		},
		{
			name:    "target keeps the last part of a split",
			region:  region(8, "p", "z", 6, 3),
			history: none,
			target:  target,
			want:    ordealpb.MergeAnswer_NOT_MERGED,
		},
		{
			name:    "the target after the merge",
			region:  region(8, "a", "z", 6, 3),
			history: absorbedIt,
			target:  target,
			want:    ordealpb.MergeAnswer_MERGED,
		},
		{
			name:    "child of the merged target",
			region:  region(9, "q", "z", 7, 3),
			history: absorbedIt,
			target:  target,
			want:    ordealpb.MergeAnswer_MERGED,
		},
		{
			name:    "query from a peer unaware of the merge",
			region:  region(9, "q", "z", 7, 3),
			history: absorbedIt,
			target:  nil,
			want:    ordealpb.MergeAnswer_MERGED,
		},
		{
			name:    "later owner of the target's start key",
			region:  region(9, "k", "n", 6, 1),
			history: none,
			target:  target,
			want:    ordealpb.MergeAnswer_NOT_MERGED,
		},
		{
			name:    "earlier owner of the target's start key",
			region:  region(9, "k", "n", 5, 9),
			history: none,
			target:  target,
			want:    ordealpb.MergeAnswer_UNKNOWN,
		},
		{
			name:    "owner of another part of the target",
			region:  region(9, "n", "p", 6, 9),
			history: none,
			target:  target,
			want:    ordealpb.MergeAnswer_UNKNOWN,
		},
		{
			name:    "record may have been evicted",
			region:  region(8, "m", "p", 9, 3),
			history: &ordealpb.Merged{Forgotten: 6},
			target:  target,
			want:    ordealpb.MergeAnswer_UNKNOWN,
		},
		{
			name:    "only earlier records were evicted",
			region:  region(8, "m", "p", 9, 3),
			history: &ordealpb.Merged{Forgotten: 5},
			target:  target,
			want:    ordealpb.MergeAnswer_NOT_MERGED,
		},
	} {
		require.Equal(t, c.want, provenOutcome(c.region, c.history, source, sourceVersion, c.target), c.name)
	}
}
