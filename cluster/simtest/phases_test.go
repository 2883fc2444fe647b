package simtest

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
	"ordeal/world"
)

// TestEveryQuietCheckIsSelected verifies that checks have unique names, and that no condition is so
// narrow that ordinary seeds never meet it.
func TestEveryQuietCheckIsSelected(t *testing.T) {
	t.Parallel()
	selected := map[int]bool{}
	for seed := range uint64(200) {
		cfg := state.Config{Clients: 8, Regions: 4, Nemesis: []string{"kill", "split"}, Defaults: []string{state.RandomValue}}
		if seed == 0 {
			cfg.Join = 1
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

// TestPrimitivesReportProblems verifies that primitives notice a fault, its healing, and a violation.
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
	require.False(t, r.Poll(time.Second, state.ProgressStep, func() bool { return false }))
	require.Equal(t, time.Second, r.World.Now().Sub(began))

	r.Verify(checks.Starts, "a problem", "store %d", 1)
	r.Verify(nil, "a problem", "store %d", 2)
	require.Len(t, r.Failures(), 2)
	require.Contains(t, r.Summary().Reasons, "store 2: a problem")
	require.Equal(t, checks.Starts.Title, r.Failures()[0].Check)
}

// TestCheckThatTimesOutIsUnfinished verifies that a step cannot give up silently.
func TestCheckThatTimesOutIsUnfinished(t *testing.T) {
	r := shortRun(t, 3)
	require.NoError(t, r.start())
	slow := r.Perform(func() { r.Do("sleeper", time.Millisecond, func(p world.Proc) { p.Sleep(time.Second) }) })
	require.EqualError(t, slow, "the proc sleeper did not return within 1ms")
	require.NoError(t, r.Perform(func() { r.Do("sleeper", time.Millisecond, func(world.Proc) {}) }))
}
