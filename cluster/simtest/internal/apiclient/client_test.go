package apiclient

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/harness"
	"ordeal/harness/calls"
	"ordeal/internal/kv/event"
	"ordeal/nemesis"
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

// testStep returns a step that allows all faults.
func testStep(seed uint64) *harness.StepRun { return &harness.StepRun{Step: nemesis.Step{Seed: seed}} }

// callCluster starts a transactional cluster, and checks its responses to generated calls.
func callCluster(t *testing.T, seed uint64) {
	const checks = 1500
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
	proceed := func() bool { return checked < checks && !t.Failed() }
	env := Env{
		World:        w,
		Cluster:      c,
		StoreEvents:  cfg.Store.Events,
		Transactions: true,
		Stopped:      func() bool { return !proceed() },
		OnCheck:      func() { checked++ },
	}
	run := func(p world.Proc, generate calls.Generator) {
		runner := calls.NewRunner(testStep(seed), w.Now, func(v *checker.Violation) { t.Errorf("%+v", *v) })
		pauseMax := 20 * time.Millisecond
		runner.Run(calls.Caller{Count: 1, PauseMax: pauseMax, Sleep: p.Sleep, Stopped: env.Stopped, Generate: generate})
	}
	w.Go(cluster.ProbeNode, "api", func(p world.Proc) {
		client := New(p, env, seed, 2 /* splits */)
		client.UseKeys("a")
		run(p, client.Next)
	})
	w.Go(cluster.ProbeNode, "pd calls", func(p world.Proc) { run(p, NewPDCaller(p, env, seed).Next) })
	w.RunWhile(proceed, w.Now().Add(time.Hour))
	require.False(t, proceed())
}

// TestPDCallsRespectFamilies generates requests for a step without faults.
func TestPDCallsRespectFamilies(t *testing.T) {
	t.Parallel()
	w := sim.New(sim.Config{})
	defer w.Close()
	simulated, err := clustersim.New(w, cluster.DefaultConfig())
	require.NoError(t, err)
	c := NewPDCaller(nil, Env{Cluster: simulated}, 1)
	for _, allowed := range []bool{true, false} {
		c.rand = rand.New(rand.NewPCG(1, 0))
		moves := 0
		for range 300 {
			req := c.generate(func(string) bool { return allowed })
			if req.GetOperator() != nil || req.GetTransferPdLeader() != nil {
				moves++
			}
		}
		require.Equal(t, allowed, moves > 0)
	}
}
