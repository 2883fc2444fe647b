package simtest

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/cluster/simtest/knobs"
)

// shortRun returns a prepared run without faults.
func shortRun(t *testing.T, stores int) *testRun { return shortRunWith(t, stores, "" /* plan */) }

// shortRunWith is like shortRun for a given plan.
func shortRunWith(t *testing.T, stores int, plan string) *testRun {
	r := newRun(Config{
		Workload: "register",
		Seed:     2,
		Duration: 200 * time.Millisecond,
		Stores:   stores,
		Replicas: 3,
		Regions:  3,
		Clients:  2,
		Schedule: plan,
	})
	r.tune = func(k *knobs.Knobs) { k.Store.TickInterval = knobs.TickMin }
	t.Cleanup(func() { require.NoError(t, r.Close()) })
	require.NoError(t, r.Prepare())
	return r
}

func TestCostsBeyondTheirBoundsFail(t *testing.T) {
	for _, c := range []*checks.Cost{
		checks.CostDisk,
		checks.CostIdleDisk,
		checks.CostIdle,
		checks.CostSent,
		checks.CostCalls,
		checks.CostTSO,
		checks.CostPackets,
		checks.CostPDCalls,
	} {
		r, bound := shortRun(t, 3), c.Bound
		r.Costs.RecordCost(c, bound, "it")
		require.Equal(t, checker.OK, r.Verdict(), c.Name)
		r.Config.Clients = state.BoundedClients + 1
		r.Costs.RecordCost(c, bound+1, "it")
		require.Equal(t, checker.OK, r.Verdict(), "%s must not be checked in a larger run", c.Name)
		r.Config.Clients = state.BoundedClients
		r.Costs.RecordCost(c, bound+1, "it")
		require.Equal(t, c.Check.Title, r.Failures()[0].Check)
	}
}

func TestRunsEndSoonAfterAViolation(t *testing.T) {
	r := newRun(Config{
		Workload: "register",
		Seed:     2,
		Duration: time.Minute,
		Stores:   3,
		Replicas: 3,
		Regions:  3,
		Clients:  2,
	})
	t.Cleanup(func() { require.NoError(t, r.Close()) })
	require.NoError(t, r.Prepare())
	r.World.After(time.Second, func() { r.Violate(checks.Serves, "injected violation") })
	r.Play()
	s := r.Summary()
	require.Equal(t, checker.FAIL, s.Verdict)
	require.Less(t, s.Times.FaultsEnd.Sub(max(s.Times.FaultsStart, s.Times.Failure)), 2*time.Second)
	require.Equal(t, s.Times.FaultsEnd, r.World.Now())
}

// TestPartialHealing runs the step with as many stores as replicas, so that PD has no spare store.
func TestPartialHealing(t *testing.T) {
	for _, family := range []string{"kill/store", "partition/store", "pause/node", "restart/store", "disk/device", "partition/pd"} {
		r := shortRunWith(t, 3, "then partial-healing seed(2) nemesis(transfer-leader,"+family+")")
		r.Play()
		sum, err := r.Finish()
		require.NoError(t, err)
		require.Equal(t, checker.OK, sum.Verdict, "%s: %v", family, sum.Reasons)
		isServed := func(c checker.CheckCount) bool { return c.Title == "healthy majority does not serve" && c.Times > 0 }
		require.True(t, slices.ContainsFunc(sum.Checks, isServed), family)
	}
}
