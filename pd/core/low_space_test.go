package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/pdpb"
)

func TestLowSpace(t *testing.T) {
	t.Parallel()
	const gib = 1 << 30
	for _, c := range []struct {
		regions             int
		available, capacity uint64
		low                 bool
	}{
		// a new cluster on a disk filled by other data
		{regions: 1, available: 51 * gib, capacity: 260 * gib},
		{regions: 30, available: 51 * gib, capacity: 260 * gib, low: true},
		{regions: 1, available: 8 * gib, capacity: 260 * gib, low: true},
		{regions: 1, available: 2 * gib, capacity: 8 * gib},
		{regions: 100}, // no disk statistics
	} {
		s := StoreInfo{
			Counts: Counts{Regions: c.regions},
			Stats:  &pdpb.StoreStats{Available: c.available, Capacity: c.capacity},
		}
		require.Equal(t, c.low, s.IsLowSpace(), "%+v", c)
	}
}

func TestSpaceOfOtherProgramsDoesNotCount(t *testing.T) {
	t.Parallel()
	const gib = 1 << 30
	s := StoreInfo{Stats: &pdpb.StoreStats{Capacity: 250 * gib, Available: 20 * gib, UsedSize: 10 * gib}}
	s.Counts.Regions = 100
	require.False(t, s.IsLowSpace())
	s.Stats.UsedSize = 200 * gib
	require.True(t, s.IsLowSpace())
}
