package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/proto/pdpb"
)

func TestLowSpace(t *testing.T) {
	t.Parallel()
	const gib = 1 << 30
	for _, c := range []struct {
		regions             int
		available, capacity uint64
		low                 bool
	}{
		{regions: 1, available: 51 * gib, capacity: 260 * gib}, // a new cluster on a disk that others have filled
		{regions: 30, available: 51 * gib, capacity: 260 * gib, low: true},
		{regions: 1, available: 8 * gib, capacity: 260 * gib, low: true},
		{regions: 1, available: 2 * gib, capacity: 8 * gib},
		{regions: 100}, // says nothing
	} {
		s := StoreInfo{Counts: Counts{Regions: c.regions}, Stats: &pdpb.StoreStats{Available: c.available, Capacity: c.capacity}}
		require.Equal(t, c.low, s.LowSpace(), "%+v", c)
	}
}
