package simtest

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest/knobs"
	"ordeal/nemesis"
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
	for _, c := range []*cost{
		costDisk,
		costIdleDisk,
		costIdle,
		costSent,
		costCalls,
		costTSO,
		costTimeouts,
		costPackets,
		costPDCalls,
	} {
		r, bound := shortRun(t, 3), c.bound
		r.costs.recordCost(c, bound, "it")
		require.Equal(t, checker.OK, r.Verdict(), c.name)
		r.cfg.Clients = boundedClients + 1
		r.costs.recordCost(c, bound+1, "it")
		require.Equal(t, checker.OK, r.Verdict(), "%s must not be checked in a larger run", c.name)
		r.cfg.Clients = boundedClients
		r.costs.recordCost(c, bound+1, "it")
		require.Equal(t, c.check.Title, r.Failures()[0].Check)
	}
}

func TestRegionsOfSeveralMiB(t *testing.T) {
	r := newRun(Config{
		Workload: "register",
		Seed:     9,
		Duration: 200 * time.Millisecond,
		Stores:   4,
		Replicas: 3,
		Regions:  3,
		// seed 9 has all production values
		Clients:  2,
		Nemesis:  []string{"split"},
		Defaults: []string{randomValue},
		Schedule: "then bulk" + fmt.Sprintf(bulkSchedule, bulkRegion(nemesis.Step{})),
	})
	t.Cleanup(func() { require.NoError(t, r.Close()) })
	require.NoError(t, r.Prepare())
	r.Play()
	require.Empty(t, r.Failures())
	require.Positive(t, r.checkCounts[checkBulk])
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
	r.w.After(time.Second, func() { r.violate(checkServes, "injected violation") })
	r.Play()
	s := r.Summary()
	require.Equal(t, checker.FAIL, s.Verdict)
	require.Less(t, s.Times.FaultsEnd.Sub(max(s.Times.FaultsStart, s.Times.Failure)), 2*time.Second)
	require.Equal(t, s.Times.FaultsEnd, r.w.Now())
}

// TestSustainedFaults runs each shortage with as many stores as replicas, so that PD has no spare
// store.
func TestSustainedFaults(t *testing.T) {
	for i, s := range sustainedFaults {
		step := nemesis.Step{Stage: nemesis.After, Name: "shortage"}
		for sustainedFaultOf(step) != &sustainedFaults[i] {
			step.Seed++
		}
		r := shortRunWith(t, 3, step.String())
		r.Play()
		sum, err := r.Finish()
		require.NoError(t, err)
		require.Equal(t, checker.OK, sum.Verdict, "%s: %v", s.description, sum.Reasons)
		require.Positive(t, r.checkCounts[checkShortage], s.description)
		require.Contains(t, sum.Costs, costPackets.name, s.description)
		require.Greater(t, sum.VirtualS, (shortageTicks * knobs.TickMin).Seconds(), s.description)
	}
}
