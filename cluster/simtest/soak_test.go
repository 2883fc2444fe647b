package simtest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/testutil"
)

// TestContinuousStoreReplacement replaces stores continuously, until the store IDs below PD's are
// exhausted, and checks that the run passes and the number of live stores stays small. In short
// mode it only replaces every store twice.
func TestContinuousStoreReplacement(t *testing.T) {
	t.Parallel()
	cfg := state.Config{
		Workload: "register",
		Seed:     3,
		Duration: testutil.Size(30*time.Second, 3*time.Minute),
		Stores:   5,
		Replicas: 3,
		Regions:  4,
		Clients:  2,
		Nemesis:  []string{"member/decommission"},
	}
	most := 0
	r := newRun(cfg)
	r.onProgress = func() { most = max(most, len(r.Cluster.Stores())) }
	require.NoError(t, r.Prepare())
	defer r.Close()
	r.Play()
	s, err := r.Finish()
	require.NoError(t, err)
	require.Equal(t, checker.OK, s.Verdict, "%v", s.Reasons)
	require.Greater(t, len(r.Cluster.Decommissioning()), testutil.Size(2*cfg.Stores, cluster.StoresMax))
	require.LessOrEqual(t, most, 2*cfg.Stores+4)
	t.Logf("%d stores removed, at most %d at a time, %.1f s", len(r.Cluster.Decommissioning()), most, s.WallS)
}
