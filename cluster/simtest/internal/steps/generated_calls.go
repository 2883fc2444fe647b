package steps

import (
	"fmt"
	"strings"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/apiclient"
	"ordeal/cluster/simtest/internal/apimodel"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/harness/calls"
	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// This file has the steps in which the clients of package apiclient call stores.

var checkAPI = state.NewCheck("response differs from the model",
	"For a single client, a store rejects exactly the invalid calls and answers the others as a reference model does.")

const (
	// healedCalls is the number of turns in each of healedRegions regions of the healed cluster.
	healedCalls   = 60
	healedRegions = 3
	// healedCallsTimeout bounds the total time for these calls.
	healedCallsTimeout = 30 * time.Second
	// apiSplitsMax is the number of splits that the client may request during the faults. A second
	// one would leave a region that lies wholly outside of the workload's keys.
	apiSplitsMax = 1
	// These bound the pause between two calls, for the raw and the transactional API.
	rawCallPauseMax = 80 * time.Millisecond
	txnCallPauseMax = 30 * time.Millisecond
)

// newRunner returns the runner of a step's generated calls.
func newRunner(rs *state.Run, step *harness.StepRun) *calls.Runner {
	return calls.NewRunner(step, rs.World.Now, rs.Handle.Violate)
}

// runCaller takes the turns of a step in p, until the clients are stopped or the run has failed.
func runCaller(rs *state.Run, p world.Proc, step *harness.StepRun, pauseMax time.Duration, generate calls.Generator) {
	stopped := func() bool { return rs.Handle.FaultsEnded() || rs.HasViolation() }
	caller := calls.Caller{Count: 1, PauseMax: pauseMax, Sleep: p.Sleep, Stopped: stopped, Generate: generate}
	newRunner(rs, step).Run(caller)
}

// apiEnv returns the environment of a generated client whose responses count as evaluations of c.
func apiEnv(rs *state.Run, c *state.Check) apiclient.Env {
	return apiclient.Env{
		World:        rs.World,
		Cluster:      rs.Cluster,
		StoreEvents:  rs.Observer.Stores,
		Transactions: rs.Workload.Transactions,
		Merging:      rs.Knobs.PD.Merging.Enabled(),
		StreamFaults: rs.Knobs.RPCFaults,
		Stopped:      rs.Handle.FaultsEnded,
		Property:     c.Property,
		OnCheck:      func() { rs.CountChecks(c, 1) },
	}
}

// callAPIDuringFaults starts a client whose keys lie outside of the workload's. They can lie after
// them only in a transactional cluster, because raw workloads scan to the end of the key space.
func callAPIDuringFaults(cs *checks.Clients, step *harness.StepRun) {
	rng := step.Rand(0)
	// The workload's keys begin with "k", so "a" lies before them and "z" after them.
	base := "a"
	pauseMax := rawCallPauseMax
	if cs.Workload.Transactions {
		base = xrand.Pick(rng, "a", "z")
		pauseMax = txnCallPauseMax
	}

	cs.Handle.Go(cluster.ProbeNode, "api", func(p world.Proc) {
		client := apiclient.New(state.SeededProc{Proc: p, Rng: rng}, apiEnv(cs.Run, checkAPI), step.Seed, apiSplitsMax)
		client.UseKeys(base)
		runCaller(cs.Run, p, step, pauseMax, client.Next)
		client.DeleteKeys()
	})
}

// callHealedAPI makes calls in the first, the last and a random region, without pauses.
func callHealedAPI(sc state.Script) {
	all := sc.Cluster.Regions()
	regions := [healedRegions]target.Region{all[0], all[len(all)-1], xrand.Pick(sc.Step.Rand(0), all...)}
	runner := newRunner(sc.Run, sc.Step.StepRun)
	deadline := sc.World.Now().Add(healedCallsTimeout)
	wait := sc.Spawn(cluster.ProbeNode, "api", 1, func(p world.Proc, _ int) {
		client := apiclient.New(p, apiEnv(sc.Run, checkAPI), sc.Step.Seed, 0 /* splits */)
		for _, turn := range runner.Turns(healedRegions * healedCalls) {
			i := (turn.Number - 1) / healedCalls
			base := sc.Cluster.FirstKey(regions[i]) + fmt.Sprint(i)
			// Delayed deletions may still hit the keys that were used during the faults.
			if p.Now() < deadline && !sc.HasViolation() && !strings.Contains(base, apimodel.Marker) {
				client.UseKeys(base)
				_ = runner.Take(turn, client.Next) // any outcome is acceptable, apart from a violation
			}
		}
		client.DeleteKeys()
	})
	if wait(healedCallsTimeout + state.DrainTimeout) {
		sc.Settle(checks.Settles, "after generated calls")
	}
}
