package simtest

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/kv/event"
	"ordeal/world"
)

// TestEveryQuietCheckIsSelected verifies that checks have unique names, and that no condition is so
// narrow that ordinary seeds never meet it.
func TestEveryQuietCheckIsSelected(t *testing.T) {
	t.Parallel()
	selected := map[int]bool{}
	for seed := range uint64(200) {
		cfg := state.Config{Clients: 8, Regions: 4, Nemesis: []string{"kill", "split"}, Defaults: []string{state.RandomValue}}
		if seed == 1 {
			cfg.Regions = 20 // stores join
		}
		r := newRun(configFor(cfg, []string{"register", "register", "txn"}[seed%7%3], seed))
		r.Knobs = knobs.Generate(r.Config.KnobParams())
		var names []string
		for row, part := range r.quietParts() {
			selected[row] = selected[row] || part != nil
			if c, _ := part.(harness.Check); c.Name != "" {
				require.NotContains(t, names, c.Name)
				names = append(names, c.Name)
			}
		}
	}
	for row, ok := range selected {
		require.True(t, ok, "row %d", row)
	}
}

// TestOutagesAvoidCorruptDisks checks that no step takes a replica away while a corrupt block may
// take another.
func TestOutagesAvoidCorruptDisks(t *testing.T) {
	r := shortRun(t, 3)
	require.NoError(t, r.start())
	outages := 0
	outage := r.Outage(func() { outages++ })
	outage()
	require.Equal(t, 1, outages)

	r.Do("fill", time.Minute, func(p world.Proc) {
		cl := r.Cluster.Client(p)
		for i := range 32 {
			_, err := cl.Put(fmt.Appendf(nil, "a%d", i), make([]byte, 1<<10))
			require.NoError(t, err)
		}
	})
	var regions []uint64
	for _, g := range r.Cluster.Regions() {
		regions = append(regions, g.ID)
	}
	block, err := r.Cluster.CorruptBlock(1, regions, 0)
	require.NoError(t, err)
	require.NotEmpty(t, block)
	outage()
	require.Equal(t, 1, outages)
}

// TestPrimitivesReportProblems verifies that primitives notice a fault, its healing, and a
// violation.
func TestPrimitivesReportProblems(t *testing.T) {
	r := shortRun(t, 3)
	require.NoError(t, r.start())
	r.Cluster.Cut(1, 3)
	r.Cluster.Cut(3, 1)
	_, err := r.Cluster.Crash(2)
	require.NoError(t, err)
	r.Advance(time.Second)
	require.NotEmpty(t, r.Cluster.ExplainQuiescence().String())
	r.Cluster.HealNetwork()
	require.NoError(t, r.Cluster.Restart(2))
	r.Settle(checks.Settles, "after a restart")
	require.Empty(t, r.Failures())

	began := r.World.Now()
	require.False(t, r.Poll(time.Second, state.ProgressInterval, func() bool { return false }))
	require.Equal(t, time.Second, r.World.Now().Sub(began))

	r.Verify(checks.Starts, "a problem", "store %d", 1)
	r.Must(errors.New("a problem"), "store %d", 2)
	require.Len(t, r.Failures(), 2)
	require.Contains(t, r.Summary().Reasons, "store 2: a problem")
	require.Equal(t, checks.Starts.Title, r.Failures()[0].Check)
	require.Equal(t, harness.StepCallsSucceed.Title, r.Failures()[1].Check)
}

// TestCheckThatTimesOutIsUnfinished verifies that a step cannot give up silently.
func TestCheckThatTimesOutIsUnfinished(t *testing.T) {
	r := shortRun(t, 3)
	require.NoError(t, r.start())
	slow := r.Perform(func() { r.Do("sleeper", time.Millisecond, func(p world.Proc) { p.Sleep(time.Second) }) })
	require.EqualError(t, slow, "the proc sleeper did not return within 1ms")
	require.NoError(t, r.Perform(func() { r.Do("sleeper", time.Millisecond, func(world.Proc) {}) }))
}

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
	r.World.After(time.Second, func() { r.Violate(checks.Settles, "injected violation") })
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
		isServed := func(c checker.CheckCount) bool {
			return c.Title == "healthy majority does not serve" && c.Times > 0
		}
		require.True(t, slices.ContainsFunc(sum.Checks, isServed), family)
	}
}

// TestHibernatingRegionReachesPD splits a region and lets both parts hibernate while PD is cut off.
// PD must have the new region soon after it is back, not only with the next report of a hibernating
// leader, which comes once a minute.
func TestHibernatingRegionReachesPD(t *testing.T) {
	r := newRun(Config{
		Workload: "register",
		Seed:     1,
		Stores:   3,
		Replicas: 3,
		Regions:  2,
		Clients:  1,
		Defaults: knobs.Groups(),
	})
	r.tune = func(k *knobs.Knobs) {
		k.Store.TickInterval = 100 * time.Millisecond
		k.Store.HibernateTicks = 2
		k.Store.HibernateReportTicks = 6000
	}
	defer r.Close()
	require.NoError(t, r.Prepare())
	require.NoError(t, r.start())
	pdNode := r.Cluster.PDs()[0]
	event.On(&r.Observer.Stores.Proposed, func(event.Proposed) { // the split has obtained its IDs
		r.World.RunAfterStep(func() {
			for _, n := range r.Cluster.Stores() {
				r.Cluster.Cut(n, pdNode)
			}
		})
	})
	r.Do("split", time.Minute, func(p world.Proc) { require.NoError(t, r.Cluster.Split(p, []byte("k00/cut"))) })
	r.Poll(10*time.Second, state.ProgressInterval, func() bool {
		hibernating, peers := r.Cluster.CountHibernating()
		return hibernating == peers
	})
	require.Len(t, r.Cluster.PD().Regions(), 2)
	r.Cluster.HealNetwork()
	r.Advance(5 * time.Second)
	require.Len(t, r.Cluster.PD().Regions(), 3)
}
