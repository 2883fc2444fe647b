package simtest

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/internal/state"
	"ordeal/cluster/simtest/internal/steps"
)

// TestDisasters checks that a few runs reach every check of the step, and pass.
func TestDisasters(t *testing.T) {
	unreached := map[*state.Check]bool{
		steps.CheckSurvivorWrites: true, steps.CheckLiveStoreKept: true, steps.CheckStaysRemoved: true, steps.CheckRebuiltPD: true,
	}
	for seed := uint64(1); len(unreached) > 0; seed++ {
		require.Less(t, seed, uint64(40), "some checks are never evaluated")
		r := newRun(Config{
			Workload: "register",
			Seed:     seed,
			Duration: 200 * time.Millisecond,
			Stores:   5,
			Replicas: 3,
			Regions:  3,
			Clients:  2,
			Schedule: fmt.Sprintf("then disaster seed(%d)", seed),
		})
		require.NoError(t, r.Prepare())
		r.Play()
		require.NoError(t, r.Close())
		require.Empty(t, r.Failures(), "seed %d", seed)
		for c := range r.CheckCounts {
			delete(unreached, c)
		}
	}
}
