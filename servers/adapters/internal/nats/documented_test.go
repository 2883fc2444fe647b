package nats

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker/anomaly"
	"ordeal/harness/known"
	"ordeal/world"
)

// TestStaleReadsOfADeposedLeader checks which misses of a write at second 1 are excused by a
// partition that ends at second 10.
func TestStaleReadsOfADeposedLeader(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name             string
		readAt, persists time.Duration
		// keepsLeader is set if the only election has preceded the partition.
		keepsLeader, excused bool
	}{
		{name: anomaly.StaleRead, readAt: 5 * time.Second, excused: true},
		{name: anomaly.LostOrStale, readAt: 5 * time.Second, persists: time.Second, excused: true},
		{name: anomaly.LostOrStale, readAt: 5 * time.Second, persists: time.Minute},
		{name: anomaly.LostOrStale, readAt: time.Minute},
		{name: anomaly.StaleRead, readAt: 5 * time.Second, keepsLeader: true},
		{name: anomaly.LostWrite, readAt: 5 * time.Second},
	} {
		f := known.Circumstances{DataNodes: 3}
		f.Name = c.name
		f.Since = world.Time(time.Second)
		f.Seen = world.Time(c.readAt)
		f.Persists = c.persists
		f.Faults = []world.FaultRecord{{Variant: "partition/store", Fault: "partition isolate(store(1))", AtS: 2, HealS: 10}}
		f.Nodes = []world.NodeID{1}
		f.Log = func(_ world.NodeID, from, _ world.Time) []string {
			if c.keepsLeader && from >= world.Time(2*time.Second) {
				return nil
			}
			return []string{"new stream leader"}
		}
		excuse := new(adapter).Documented(f)
		require.Equal(t, c.excused, excuse != nil, "%+v", c)
		if c.excused {
			require.Equal(t, "stale read of a deposed leader", excuse.Name, "both anomalies share a row")
		}
	}
}
