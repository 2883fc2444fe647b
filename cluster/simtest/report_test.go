package simtest

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/internal/checks"
	"ordeal/internal/phrase"
	"ordeal/nemesis"
	"ordeal/world"
)

// TestUnreadableRangeIsNamed takes the majority of a region away once the clients have stopped.
func TestUnreadableRangeIsNamed(t *testing.T) {
	t.Parallel()
	r := newRun(Config{
		Workload: "register",
		Seed:     10,
		Duration: time.Second,
		Stores:   7,
		Replicas: 3,
		Regions:  4,
		Clients:  3,
	})
	defer r.Close()
	require.NoError(t, r.Prepare())
	var lost nemesis.Region
	var lostAt world.Time
	r.onProgress = func() {
		if !r.Handle.Stopped() || lostAt != 0 {
			return
		}
		lost = r.Cluster.Regions()[0]
		lostAt = r.World.Now()
		for _, p := range lost.Peers[1:] {
			_, err := r.Cluster.Crash(p.Store)
			require.NoError(t, err)
		}
	}
	r.Play()
	s, err := r.Finish()
	require.NoError(t, err)

	require.Equal(t, checks.Serves.Title, s.Kind, s.Reasons)
	require.Contains(t, s.Headline, "unreadable: [start, ")
	require.Contains(t, s.Headline, fmt.Sprint("(", phrase.Region(lost.ID)))
	require.Regexp(t, `since [\d.]+ s \(last served at [\d.]+ s\)`, s.Headline)
	require.Contains(t, s.Focus.Failed.Regions, lost.ID)
}
