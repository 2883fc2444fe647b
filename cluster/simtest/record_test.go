package simtest

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/testutil"
	"ordeal/nemesis/nemesistest"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// TestRecordOfWholeRunsIsTrue compares the record of default runs, with all of their steps and checks, with
// the state of the world.
func TestRecordOfWholeRunsIsTrue(t *testing.T) {
	t.Parallel()
	for seed := range testutil.Size[uint64](3, 200) {
		cfg := Config{Duration: 10 * time.Second, Nemesis: nemesisNames(), Clients: 4, Regions: 4}
		cfg.Defaults = []string{state.RandomValue}
		r := newRun(configFor(cfg, "register", seed))
		var samples []nemesistest.Sample
		r.onProgress = func() {
			s := nemesistest.Sample{At: r.World.Now()}
			servers := slices.Concat(r.Cluster.Stores(), r.Cluster.PDs())
			for _, n := range servers {
				s.Observe(world.NodeDown, n, 0, !r.World.Up(n))
				s.Observe(world.NodePaused, n, 0, r.World.Paused(n))
				for _, peer := range append(target.NodesOf(r.Cluster, target.RoleClient), servers...) {
					s.Observe(world.LinksCut, n, peer, !r.World.Delivers(n, peer))
				}
			}
			for _, n := range r.Cluster.PDs() {
				s.Observe(world.DataDamaged, n, 0, r.Cluster.IsFenced(n))
			}
			for _, wiped := range r.Cluster.WipedStores() {
				s.Observe(world.DataDamaged, wiped.Store, 0, true)
			}
			samples = append(samples, s)
		}
		require.NoError(t, r.Prepare())
		r.Play()
		require.NotEmpty(t, samples)
		require.NoError(t, nemesistest.Compare(r.Summary().Faults, samples), "seed %d", seed)
		require.NoError(t, r.Close())
	}
}
