package simtest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestNobodyCanTellTheDisksApart makes the same runs on quick disks and on Pebble: they must be equal, event by event,
// also when a block is damaged, of which there must be as many.
func TestNobodyCanTellTheDisksApart(t *testing.T) {
	for _, schedule := range []string{
		"+0.200s for 0.200s kill store(1)\n+0.500s for 0.300s kill all\n+1.000s split region(0)",
		"+0.100s split region(1)\n+0.900s for 0.500s bit-rot store(2) block(77)\n+1.800s for 0.100s kill store(3)",
	} {
		made := func(pebble bool) (uint64, bool) {
			r := newRun(Config{Workload: "churn", Seed: 4, Duration: 2 * time.Second, Stores: 4, Replicas: 3, Regions: 3, Clients: 8,
				Schedule: schedule}, nil)
			r.pebble = pebble
			defer r.close()
			require.NoError(t, r.prepare())
			quick := r.quickDisks()
			r.play()
			return r.w.TraceHash(), quick
		}
		want, quick := made(true)
		require.False(t, quick)
		got, quick := made(false)
		require.True(t, quick, "the seed has drawn Pebble")
		require.Equal(t, want, got, "%s", schedule)
	}
}
