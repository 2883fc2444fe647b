package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/nemesistest"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// newBusyCluster returns a cluster of five stores and three members of PD, to which a client keeps
// writing.
func newBusyCluster(t *testing.T, seed uint64) *Sim {
	w := worldsim.New(worldsim.Config{Seed: seed})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	cfg := cluster.DefaultConfig()
	cfg.Stores, cfg.PDs, cfg.Clients = 5, 3, 1
	cfg.SplitKeys = [][]byte{[]byte("k5")}
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	w.Go(cluster.FirstClient, "writer", func(p world.Proc) {
		for {
			writer(c)(p)
		}
	})
	return c
}

// trueState reads the state of the machines and links from the world.
func trueState(c *Sim) nemesistest.Sample {
	w := c.World
	s := nemesistest.Sample{At: w.Now()}
	servers := slices.Concat(c.Stores(), c.PDs())
	for _, n := range servers {
		s.Observe(world.NodeDown, n, 0, !w.Up(n))
		s.Observe(world.NodePaused, n, 0, w.Paused(n))
		// The world forgets the fault of a disk whose only failing fsync has stopped its node.
		if isImpaired := w.DiskFault(n) != (world.DiskFault{}) || c.disk(n).HasFailingFault(); isImpaired || w.Up(n) {
			s.Observe(world.DiskImpaired, n, 0, isImpaired)
		}
		if w.LinkFault(n) != (world.LinkFault{}) {
			s.Observe(world.LinksDegraded, n, 0, true)
		}
		for _, peer := range append(servers, cluster.FirstClient) {
			s.Observe(world.LinksCut, n, peer, !w.Delivers(n, peer))
		}
	}
	for _, a := range c.armed {
		s.Observe(world.NodeDisturbed, a.node, 0, true)
	}
	return s
}

// runObserved executes a schedule, and samples the true state until after its end.
func runObserved(t *testing.T, c *Sim, s nemesis.Schedule) (records []world.FaultRecord, samples []nemesistest.Sample) {
	table := fault.NewTable(c, c.Now)
	table.WatchNodes()
	table.Go = func(f func(world.Proc)) { c.Go(cluster.NemesisNode, "nemesis", f) }
	table.Go(func(p world.Proc) { records = nemesis.NewRunner(c, table).Run(p, s, time.Hour, nil) })
	for records == nil {
		c.World.Run(c.Now().Add(13 * time.Millisecond))
		samples = append(samples, trueState(c))
	}
	slowed := xslices.Filter(slices.Concat(c.Stores(), c.PDs()), c.World.IsSlowed)
	leftovers := []any{c.armed, c.loops, c.sources, c.holds, c.drops, c.garblers, c.applyHolds, slowed}
	for i, left := range leftovers {
		require.Empty(t, left, "effects of kind %d have outlasted their faults", i)
	}
	return records, samples
}

func TestRecordMatchesTrueState(t *testing.T) {
	t.Parallel()
	for seed := range testutil.Seeds[uint64](20, 500) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newBusyCluster(t, seed)
			s := nemesistest.Overlapping(rand.New(rand.NewPCG(seed, 0)), c, 10+int(seed%4)*10, 8*time.Second)
			records, samples := runObserved(t, c, s)
			require.NoError(t, nemesistest.Compare(records, samples), "%v", s)
			require.NoError(t, nemesistest.CheckDurations(s, records, 0 /* tolerance */), "%v", s)
		})
	}
}

// TestFalseRecordIsNoticed changes the world behind the back of the table, as a heal of everything
// did.
func TestFalseRecordIsNoticed(t *testing.T) {
	t.Parallel()
	s, err := nemesis.ParseSchedule(`+0.1s for 2s kill store(1)
		+0.2s for 0.1s disk store(2) slow(0.010s)
		+0.2s for 1s partition isolate(store(3))`)
	require.NoError(t, err)
	for want, interfere := range map[string]func(*Sim){
		"^<nil> <nil>$":              func(*Sim) {},
		"kept node 1 down for 200ms": func(c *Sim) { _ = c.Restart(1) },
		"wrongly has {Kind:cut":      func(c *Sim) { c.World.HealNetwork() },
		"lacks {Kind:down Node:4":    func(c *Sim) { _, _ = c.Crash(4) },
	} {
		c := newBusyCluster(t, 1)
		c.After(300*time.Millisecond, func() { interfere(c) })
		records, samples := runObserved(t, c, s)
		require.Regexp(t, want, fmt.Sprint(nemesistest.Compare(records, samples), nemesistest.CheckDurations(s, records, 0)))
	}
}
