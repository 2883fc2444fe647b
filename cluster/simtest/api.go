package simtest

import (
	"fmt"
	"strings"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/internal/apiclient"
	"ordeal/cluster/internal/apimodel"
	"ordeal/harness"
	"ordeal/harness/calls"
	"ordeal/internal/xrand"
	"ordeal/nemesis"
	"ordeal/world"
)

// This file has the steps in which the clients of package apiclient call stores.

var checkAPI = phaseCheck("response differs from the model",
	"For a single client, a store rejects exactly the invalid calls and answers the others as a reference model does.")

const (
	// healedCalls is the number of turns in each of healedRegions regions of the healed cluster.
	healedCalls   = 60
	healedRegions = 3
	// healedCallsTimeout bounds the total time for these calls.
	healedCallsTimeout = 30 * time.Second
	// apiSplitsMax is the number of splits that the client may request during the faults.
	apiSplitsMax = 2
	// These are the values of calls.Caller.PauseMax for the raw and the transactional API.
	rawCallPauseMax = 80 * time.Millisecond
	txnCallPauseMax = 30 * time.Millisecond
)

// newRunner returns the runner of a step's generated calls.
func (rs *runState) newRunner(step *harness.StepRun) *calls.Runner {
	return calls.NewRunner(step, rs.w.Now, rs.handle.Violate)
}

// runCaller takes the turns of a step in p, until the clients are stopped or the run has failed.
func (rs *runState) runCaller(p world.Proc, step *harness.StepRun, pauseMax time.Duration, generate calls.Generator) {
	stopped := func() bool { return rs.handle.Stopped() || rs.hasViolation() }
	caller := calls.Caller{Count: 1, PauseMax: pauseMax, Sleep: p.Sleep, Stopped: stopped, Generate: generate}
	rs.newRunner(step).Run(caller)
}

// apiEnv returns the environment of a generated client whose responses count as evaluations of c.
func (rs *runState) apiEnv(c *check) apiclient.Env {
	return apiclient.Env{
		World:        rs.w,
		Cluster:      rs.cluster,
		StoreEvents:  rs.observer.stores,
		Transactions: rs.workload.Transactions,
		Merging:      rs.knobs.PD.Merging.Enabled(),
		StreamFaults: rs.knobs.RPCFaults,
		Stopped:      rs.handle.Stopped,
		Property:     c.Property,
		OnCheck:      func() { rs.countChecks(c, 1) },
	}
}

// callAPIDuringFaults starts a client whose keys lie outside of the workload's. They can lie after
// them only in a transactional cluster, because raw workloads scan to the end of the key space.
func (cs *clients) callAPIDuringFaults(step *harness.StepRun) {
	rng := step.Rand(0)
	// The workload's keys begin with "k", so "a" lies before them and "z" after them.
	base := "a"
	pauseMax := rawCallPauseMax
	if cs.workload.Transactions {
		base = xrand.Pick(rng, "a", "z")
		pauseMax = txnCallPauseMax
	}

	cs.handle.Go(cluster.ProbeNode, "api", func(p world.Proc) {
		client := apiclient.New(seededProc{Proc: p, rng: rng}, cs.apiEnv(checkAPI), step.Seed, apiSplitsMax)
		client.UseKeys(base)
		cs.runCaller(p, step, pauseMax, client.Next)
		client.DeleteKeys()
	})
}

// callHealedAPI makes calls in the first, the last and a random region, without pauses.
func (sc script) callHealedAPI() {
	all := sc.cluster.Regions()
	regions := [healedRegions]nemesis.Region{all[0], all[len(all)-1], xrand.Pick(sc.step.Rand(0), all...)}
	runner := sc.newRunner(sc.step.StepRun)
	deadline := sc.w.Now().Add(healedCallsTimeout)
	wait := sc.spawn(cluster.ProbeNode, "api", 1, func(p world.Proc, _ int) {
		client := apiclient.New(p, sc.apiEnv(checkAPI), sc.step.Seed, 0 /* splits */)
		for _, turn := range runner.Turns(healedRegions * healedCalls) {
			i := (turn.Number - 1) / healedCalls
			base := sc.cluster.FirstKey(regions[i]) + fmt.Sprint(i)
			// Delayed deletions may still hit the keys that were used during the faults.
			if p.Now() < deadline && !sc.hasViolation() && !strings.Contains(base, apimodel.Marker) {
				client.UseKeys(base)
				_ = runner.Take(turn, client.Next) // any outcome is acceptable, apart from a violation
			}
		}
		client.DeleteKeys()
	})
	if wait(healedCallsTimeout + drainTimeout) {
		sc.settle(checkSettles, "after generated calls")
	}
}
