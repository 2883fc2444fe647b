package daemon

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestHeatMapIsBounded checks that many regions are merged into few ranges without losing load, and
// that old samples are dropped.
func TestHeatMapIsBounded(t *testing.T) {
	t.Parallel()
	regions := make([]RegionView, 1000)
	for i := range regions {
		regions[i] = RegionView{Start: fmt.Appendf(nil, "%-100d", 1000+i), Traffic: Traffic{ReadKeys: 1}}
	}
	var h *heatMap
	for i := range int64(heatSamplesMax + 5) {
		h = h.withSample(time.Unix(i, 0), regions)
	}
	require.Len(t, h.Samples, heatSamplesMax)
	require.EqualValues(t, 5, h.Samples[0].At.Unix())
	require.LessOrEqual(t, len(h.Samples[0].Ranges), heatRangesMax)
	sum := uint64(0)
	for _, r := range h.Samples[0].Ranges {
		require.Len(t, r.Start, heatKeyMax)
		sum += r.ReadKeys
	}
	require.EqualValues(t, len(regions), sum)
}
