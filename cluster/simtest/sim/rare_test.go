package sim_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/internal/kv/event"
	"ordeal/nemesis"
	"ordeal/world"
	"ordeal/world/sim"
)

// TestRareStates checks that delayed messages and combined faults drive stores into coverage states
// that are otherwise rare.
func TestRareStates(t *testing.T) {
	t.Parallel()
	for state, schedule := range map[string]string{
		"vote-before-split": "+0.5s for 0.5s delay-messages log region(0) on(0): " +
			"batch-split region(0) keys(2) left\n",
		"child-before-split": "+0.5s for 0.5s delay-messages snapshot region(0) on(0): " +
			"batch-split region(0) keys(2) left\n",
		"removal-unsynced": "+0.4s for 5s disk all slow(0.020s)\n" +
			"+0.5s for 0.5s delay-messages removal region(0) on(0)\n",
		// PD may add a replica between the two removals of one attempt.
		"second-voter-removing": "+0.1s conf-change shrink region(0)\n+0.5s conf-change shrink region(0)\n" +
			"+0.9s conf-change shrink region(0)\n",
		"longer-stale-log": "+0.5s for 3s deposed-leader tail region(0) clients=0xf after 0.020s asks\n",
	} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			times := 0
			cfg := cluster.DefaultConfig()
			cfg.Stores = 4
			cfg.Clients = 4
			cfg.Store.Events = &event.Bus{}
			event.On(&cfg.Store.Events.Reached, func(e event.Reached) {
				if e.State == state {
					times++
				}
			})
			w := sim.New(sim.Config{Seed: 1})
			t.Cleanup(func() { _ = w.Close() })
			c, err := clustersim.New(w, cfg)
			require.NoError(t, err)
			require.NoError(t, c.Start())
			s, err := nemesis.ParseSchedule(schedule)
			require.NoError(t, err)
			done := false
			times = 0
			for _, n := range c.Procs() {
				w.Go(n, "writer", func(p world.Proc) {
					for i := 0; !done; i++ { // keep the region from hibernating
						_, _ = c.Client(p).Put(fmt.Appendf(nil, "k%d", i%100), []byte("v"))
					}
				})
			}
			w.Go(cluster.NemesisNode, "nemesis", func(p world.Proc) {
				for _, r := range nemesis.Run(p, c, s, time.Minute, nil) {
					t.Log(r)
				}
				p.Sleep(5 * time.Second)
				done = true
			})
			require.True(t, w.RunWhile(func() bool { return !done }, w.Now().Add(time.Minute)))
			require.Positive(t, times)
		})
	}
}
