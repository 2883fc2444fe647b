package pd

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/pdpb"
	"ordeal/pd/schedule"
)

var testMerging = Merging{
	RegionBytesMax: 100, RegionKeysMax: 10, SplitInterval: time.Minute, LoadMax: 5,
}

// Heartbeats of a small region, and of its two parts after a split.
var (
	wholeRegion = []string{"r1 [,) v1 c4 {s1:2,s2:3,s3:4} leader=1 term=5"}
	splitRegion = []string{
		"r1 [,m) v2 c4 {s1:2,s2:3,s3:4} leader=1 term=5", "r5 [m,) v2 c4 {s1:6,s2:7,s3:8} leader=1 term=5",
	}
)

func newMergingHarness(t *testing.T, m Merging) *memberHarness {
	h := newMemberHarness(t, func(c *Config) {
		c.Schedulers = nil
		c.Merging = m
	})
	h.bootstrapCluster(3)
	h.advance(time.Second, 1, 2, 3) // time 0 means that a region has not reported
	return h
}

// mergesWithin reports whether PD starts a merge within d, while the given regions report every
// second that they are small and have served the given number of reads.
func (h *memberHarness) mergesWithin(d time.Duration, regions []string, reads uint64) bool {
	isMerge := func(o *schedule.Operator) bool { return o.Kind == schedule.KindMerge }
	for range d / time.Second {
		for _, line := range regions {
			req := heartbeat(line)
			hb := req.GetRegionHeartbeat()
			hb.ApproximateSize = 10
			hb.KeysRead = reads
			hb.Interval = &pdpb.TimeInterval{EndTimestamp: 1}
			h.send(1, req)
		}
		h.advance(time.Second, 1, 2, 3)
		if slices.ContainsFunc(h.m.Operators(), isMerge) {
			return true
		}
	}
	return false
}

func TestMergeWaitsAfterSplitAndRestart(t *testing.T) {
	t.Parallel()
	h := newMergingHarness(t, testMerging)
	require.False(t, h.mergesWithin(2*time.Minute, wholeRegion, 0))
	require.False(t, h.mergesWithin(50*time.Second, splitRegion, 0), "after the split")
	h.crash(0)
	require.False(t, h.mergesWithin(50*time.Second, splitRegion, 0), "after the restart")
	require.True(t, h.mergesWithin(20*time.Second, splitRegion, 0))
}

func TestBusyRegionsAreNotMerged(t *testing.T) {
	t.Parallel()
	h := newMergingHarness(t, testMerging)
	require.False(t, h.mergesWithin(2*time.Minute, splitRegion, testMerging.LoadMax+1))
	require.True(t, h.mergesWithin(5*time.Second, splitRegion, testMerging.LoadMax))
}

// TestUnmeasuredRegionsAreNotMerged checks that the parts of a split by load are not merged before
// their leaders have reported that load.
func TestUnmeasuredRegionsAreNotMerged(t *testing.T) {
	t.Parallel()
	h := newMergingHarness(t, testMerging)
	for range 2 * testMerging.SplitInterval / time.Second {
		for _, line := range splitRegion {
			h.send(1, heartbeat(line+" size=10"))
		}
		h.advance(time.Second, 1, 2, 3)
		require.Empty(t, h.m.Operators())
	}
	require.True(t, h.mergesWithin(5*time.Second, splitRegion, 0))
}

// TestMergingIgnoresStoredPolicy checks that the configuration decides whether regions merge, even
// if the policy was stored under another configuration. That holds until PD stores the settings.
func TestMergingIgnoresStoredPolicy(t *testing.T) {
	t.Parallel()
	h := newMergingHarness(t, Merging{})
	h.call(addSchedulerRequest("hot-region"))
	h.cfg.Merging = testMerging
	h.crash(0)
	require.True(t, h.mergesWithin(2*time.Minute, splitRegion, 0))
	requireErrorType(t, h, pdpb.ErrorType_INVALID_VALUE, removeSchedulerRequest("merge"))

	h.call(removeSchedulerRequest("hot-region"))
	h.cfg.Merging = Merging{}
	h.crash(0)
	require.False(t, h.mergesWithin(2*time.Minute, splitRegion, 0))
}
