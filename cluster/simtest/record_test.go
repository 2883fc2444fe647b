package simtest

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/internal/testutil"
	"ordeal/nemesis/nemesistest"
	"ordeal/nemesis/target"
	"ordeal/workloads"
	"ordeal/world"
)

// observedShareMin is the least share of each kind of change that the clients of a search must
// observe.
const observedShareMin = 0.8

// TestRecordOfWholeRunsIsTrue compares the record of default runs, with all of their steps and
// checks, with the state of the world. Its long form also checks that the clients observe most
// changes of regions.
func TestRecordOfWholeRunsIsTrue(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	var search search.Tally
	for seed := range testutil.Size[uint64](3, 200) {
		cfg := Config{Duration: 10 * time.Second, Nemesis: nemesisNames(), Clients: 4, Regions: 4}
		cfg.Defaults = []string{state.RandomValue}
		r := newRun(configFor(cfg, "register", seed))
		// Every other run is one that `ordeal run` performs without flags.
		isOfSearch := seed%2 == 1
		if isOfSearch {
			names := workloads.Defaults()
			h := runs.Config{Seed: seed, Nemesis: runs.DefaultNemesis, Duration: 4 * time.Second, Clients: 8}
			h.Workload = names[int(seed/2)%len(names)]
			decoded, err := Decode(h)
			require.NoError(t, err)
			r = newRun(decoded)
		}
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
		if isOfSearch {
			search.Add(r.Summary())
		}
		require.NoError(t, r.Close())
	}
	for _, kind := range []world.ChangeKind{world.LeaderTransfer, world.MembershipChange, world.RegionSplit} {
		all := search.Changes[kind] + search.Unobserved[kind]
		t.Logf("%s: the clients have observed %d of %d", kind, search.Changes[kind], all)
		if testutil.Long { // the share of a single run varies too much
			require.Greater(t, float64(search.Changes[kind]), observedShareMin*float64(all), kind)
		}
	}
}
