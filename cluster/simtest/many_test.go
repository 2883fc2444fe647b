package simtest

import (
	"os"
	"regexp"
	"runtime/debug"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/kv/event"
	"ordeal/internal/testutil"
	"ordeal/workloads"
)

// memoryMax bounds the peak resident size, in bytes, of a process with 10,000 regions on three
// stores.
const memoryMax = 4 << 30

// TestThousandRegions checks that a thousand regions start, hibernate, wake up and pass a run with
// all faults.
func TestThousandRegions(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	for _, load := range testutil.Size([]string{"churn"}, workloads.Defaults()) {
		t.Run(load, func(t *testing.T) { runMany(t, load, 1000, 2*time.Second) })
	}
}

// TestTenThousandRegions is like TestThousandRegions with ten times as many regions. It takes a few
// minutes. It measures the memory of the whole process, so it runs alone, and with the default of
// GOGC.
func TestTenThousandRegions(t *testing.T) {
	testutil.OnlyLong(t)
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	for _, load := range []string{"register", "churn"} {
		t.Run(load, func(t *testing.T) { runMany(t, load, 10_000, 2*time.Second) })
	}
	if peak, known := peakMemory(t); known {
		t.Logf("peak resident size: %d MiB", peak>>20)
		require.Less(t, peak, uint64(memoryMax))
	}
}

// runMany performs a run with all faults and checks that the regions hibernate when idle and wake
// up again.
func runMany(t *testing.T, load string, regions int, d time.Duration) {
	cfg := state.Config{
		Workload: load,
		Seed:     1,
		Nemesis:  nemesisNames(),
		Duration: d,
		Stores:   3,
		Replicas: 3,
		Regions:  regions,
		Clients:  8,
	}
	r := newRun(cfg)
	require.NoError(t, r.Prepare())
	defer r.Close()
	hibernations := 0
	event.On(&r.Observer.Stores.Reached, func(e event.Reached) {
		if e.State == "hibernating" {
			hibernations++
		}
	})
	r.Play()
	s, err := r.Finish()
	require.NoError(t, err)
	t.Logf("%d ok, %d failed, %d unknown, %d faults, %.1f virtual s in %.2f s, hibernating: %+v", s.Ops.Ok,
		s.Ops.Failed, s.Ops.Unknown,
		len(s.Faults), s.VirtualS, s.WallS, r.Hibernation.Samples)
	require.Equal(t, checker.OK, s.Verdict, "%v", s.Reasons)
	require.Positive(t, s.Ops.Ok)
	require.Len(t, r.Hibernation.Samples, 3)
	for _, rest := range r.Hibernation.Samples {
		require.InDelta(t, regions*cfg.Replicas, rest.Peers, float64(regions), "%s: faults add and remove some peers",
			rest.When)
		if rest.When != checks.SampleChaos {
			require.Greater(t, rest.Hibernating*100, rest.Peers*checks.HibernatePercent, rest.When)
		}
	}
	// The probe wrote to every region, so each leader must have woken up and then hibernated again.
	// Only leaders report that state, whereas a sample counts all peers.
	require.Greater(t, hibernations, r.Hibernation.Samples[0].Hibernating/cfg.Replicas+regions)
}

// peakMemory returns the peak resident size of this process, if the system reports it.
func peakMemory(t *testing.T) (bytes uint64, known bool) {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return 0, false
	}
	m := regexp.MustCompile(`VmHWM:\s*(\d+) kB`).FindSubmatch(status)
	if m == nil {
		return 0, false
	}
	kib, err := strconv.ParseUint(string(m[1]), 10, 64)
	require.NoError(t, err)
	return kib << 10, true
}
