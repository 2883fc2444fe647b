package sim_test

import (
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/nemesis"
	"ordeal/world"
	"ordeal/world/sim"
)

// TestStateNames checks that state names are unique and well formed, and that each state
// has a description.
func TestStateNames(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, s := range clustersim.States() {
		require.Regexp(t, regexp.MustCompile(`^[a-z]+(-[a-z]+)*$`), s.Name)
		require.False(t, seen[s.Name], s.Name)
		require.NotEmpty(t, s.About, s.Name)
		seen[s.Name] = true
	}
	require.GreaterOrEqual(t, len(seen), 30)
}

// runSchedule runs a fault schedule on a newly started cluster of three stores.
func runSchedule(t *testing.T, schedule string) (*clustersim.Sim, []world.FaultRecord) {
	t.Helper()
	w := sim.New(sim.Config{Seed: 1})
	t.Cleanup(func() { _ = w.Close() })
	cfg := cluster.DefaultConfig()
	cfg.Stores = 3
	cfg.SplitKeys = [][]byte{[]byte("m")}
	c, err := clustersim.New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	s, err := nemesis.ParseSchedule(schedule)
	require.NoError(t, err)
	var records []world.FaultRecord
	done := false
	w.Go(cluster.NemesisNode, "nemesis", func(p world.Proc) {
		records = nemesis.Run(p, c, s, time.Minute, nil)
		done = true
	})
	require.True(t, w.RunWhile(func() bool { return !done }, w.Now().Add(2*time.Minute)))
	return c, records
}

// TestConditionalFaultDuringMerge checks that a conditional fault kills the target's leader while
// the source is frozen: the merge has not finished, and the nemesis's merge command is still
// running.
func TestConditionalFaultDuringMerge(t *testing.T) {
	t.Parallel()
	_, records := runSchedule(t, "+0.5s for 2s when merging within 5s: kill other-leader\n+1s merge region(0) right\n")
	require.Len(t, records, 2)
	killed := records[0]
	merged := records[1]
	require.True(t, killed.TookEffect, "%+v", killed)
	require.Contains(t, killed.Evidence, "merging of region")
	require.Equal(t, killed.From().Add(2*time.Second), killed.To())
	require.Greater(t, killed.From(), merged.From())
	require.Less(t, killed.From(), merged.To())
}

func TestConditionalFaultTimeout(t *testing.T) {
	t.Parallel()
	_, records := runSchedule(t, "+0.5s for 2s when quarantined within 3s: kill matched-store\n")
	require.Equal(t, "waited 3.000s for quarantined, which did not occur", records[0].Skipped)
}

// TestConditionalFaultOutlastsAnother checks that a conditional fault is not ended by the heal of
// an unconditional fault of the same kind.
func TestConditionalFaultOutlastsAnother(t *testing.T) {
	t.Parallel()
	_, records := runSchedule(t,
		"+0.5s for 5s when leader-deposed within 5s: kill matched-store\n+1s transfer-leader region(0) to(0)\n"+
			"+2s for 1s kill any(1)\n")
	waited := records[0]
	other := records[2]
	require.True(t, waited.TookEffect, "%+v", waited)
	require.Equal(t, waited.From().Add(5*time.Second), waited.To())
	require.Empty(t, other.Skipped)
}
