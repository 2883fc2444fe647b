package apiclient

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster"
	clustersim "ordeal/cluster/sim"
	"ordeal/internal/event"
	"ordeal/world"
	"ordeal/world/sim"
)

var clusters = flag.Uint64("clusters", 1, "multiplies the number of clusters that each test calls")

// TestModelsAgreeWithCluster runs both clients against one store without faults, which is far
// cheaper per call than a whole run.
func TestModelsAgreeWithCluster(t *testing.T) {
	t.Parallel()
	for seed := range *clusters {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { callCluster(t, seed) })
	}
}

// callCluster starts a transactional cluster, and checks its responses to generated calls.
func callCluster(t *testing.T, seed uint64) {
	const calls = 1500
	w := sim.New(sim.Config{Seed: seed})
	defer w.Close()
	cfg := cluster.DefaultConfig()
	cfg.Stores = 1
	cfg.Replicas = 1
	cfg.Store.Events = &event.Bus{}
	cfg.EnableTransactions()
	c, err := clustersim.New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())

	checked := 0
	proceed := func() bool { return checked < calls && !t.Failed() }
	env := Env{
		World:        w,
		Cluster:      c,
		StoreEvents:  cfg.Store.Events,
		Transactions: true,
		Stopped:      func() bool { return !proceed() },
		Violated:     t.Failed,
		OnCheck:      func() { checked++ },
		Violate: func(calls []checker.Event, format string, args ...any) {
			t.Errorf(format, args...)
			for _, call := range calls {
				t.Log(call.Text)
			}
		},
	}
	w.Go(cluster.ProbeNode, "api", func(p world.Proc) { New(p, env, 2 /* splits */).Run("a", proceed) })
	w.Go(cluster.ProbeNode, "pd calls", NewPDCaller(env).Run)
	w.RunWhile(proceed, w.Now().Add(time.Hour))
	require.False(t, proceed())
}
