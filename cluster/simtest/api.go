package simtest

import (
	"fmt"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/internal/apiclient"
	"ordeal/cluster/internal/apimodel"
	"ordeal/harness"
	"ordeal/internal/xrand"
	"ordeal/nemesis"
	"ordeal/world"
)

// This file starts the clients of package apiclient that call stores.

var checkAPI = phaseCheck("response differs from the model",
	"For a single client, a store rejects exactly the invalid calls and answers the others as a reference model does.")

const (
	// healedCalls is the number of calls in each of three regions of the healed cluster.
	healedCalls = 60
	// healedCallsTimeout bounds the total time for these calls.
	healedCallsTimeout = 30 * time.Second
	// apiSplitsMax is the number of splits that the client may request during the faults.
	apiSplitsMax = 2
)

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
		Violated:     rs.handle.Violated,
		OnCheck:      func() { rs.countChecks(c, 1) },
		Violate: func(calls []checker.Event, format string, args ...any) {
			v := c.Violation(format, args...)
			v.SetEvents(calls...)
			rs.handle.Violate(v)
		},
	}
}

// callAPIDuringFaults starts a client whose keys lie outside of the workload's. They can lie after
// them only in a transactional cluster, because raw workloads scan to the end of the key space.
func (cs *clients) callAPIDuringFaults(step *harness.StepRun) {
	rng := step.Rand(0)
	// The workload's keys begin with "k", so "a" lies before them and "z" after them.
	base := "a"
	pauseMax := 60 * time.Millisecond
	if cs.workload.Transactions {
		base = xrand.Pick(rng, "a", "z")
		pauseMax = 20 * time.Millisecond
	}

	cs.handle.Go(cluster.ProbeNode, "api", func(p world.Proc) {
		splits := 0
		if step.Allows("split") {
			splits = apiSplitsMax
		}
		c := apiclient.New(seededProc{Proc: p, rng: step.Rand(1)}, cs.apiEnv(checkAPI), splits)
		c.Run(base, func() bool {
			p.Sleep(time.Duration(rng.Int64N(int64(pauseMax))))
			return !cs.handle.Stopped()
		})
	})
}

// callHealedAPI makes calls in the first, the last and a random one of regions.
// The list must not be empty, and no other client may delete ranges in them meanwhile.
func (pr *prober) callHealedAPI(p world.Proc, regions []nemesis.Region) {
	c := apiclient.New(p, pr.apiEnv(checkAPI), 0 /* splits */)
	deadline := p.Now().Add(healedCallsTimeout)
	random := xrand.Pick(p.Rand(), regions...)
	for i, g := range []nemesis.Region{regions[0], regions[len(regions)-1], random} {
		base := pr.cluster.FirstKey(g) + fmt.Sprint(i)
		if strings.Contains(base, apimodel.Marker) {
			continue // delayed deletions may still hit the keys that were used during the faults
		}
		calls := 0
		c.Run(base, func() bool {
			calls++
			return calls <= healedCalls && p.Now() < deadline
		})
	}
}
