package steps

import (
	"math/rand/v2"

	"ordeal/cluster/simtest/internal/apiclient"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/harness/calls"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/steps"
	"ordeal/world"
)

// In the step contention, this store gets generated admin requests instead of the valid changes
// that other systems get. Many of them are invalid or stale.

var checkStaleAdmin = state.NewCheck("stale admin request executed",
	"A split, merge or membership change is rejected if its region has changed since it was requested.")

// contender implements nemesis.Contender.
type contender struct {
	state.Script
	// admin generates the requests.
	admin *apiclient.AdminCaller
	// runner performs them.
	runner *calls.Runner
	// awaitedLeader is set if the previous call of Finish has found a region that may still become
	// joint.
	awaitedLeader bool
}

// runContention performs the step, which must allow some kind of admin request.
func (r *Set) runContention(step *harness.StepRun) error {
	newContender := func(rng *rand.Rand, start, end []byte) steps.Contender {
		admin := &apiclient.AdminCaller{Env: apiEnv(r.Run, checkStaleAdmin), Start: start, End: end}
		// Each step has its own mix. With frequent membership changes, for example, few merges are
		// valid.
		isAllowed := func(k apiclient.AdminKind) bool { return step.Allows(string(k)) }
		allowed := xslices.Filter(apiclient.AdminKinds(), isAllowed)
		for range allowed {
			admin.Kinds = append(admin.Kinds, xrand.Pick(rng, allowed...))
		}
		return &contender{Script: r.Script, admin: admin, runner: newRunner(r.Run, step)}
	}
	return step.Perform(func(p world.Proc) string { return steps.RunContention(p, step.Injector(), newContender) })
}

// Request implements nemesis.Contender. Any outcome is acceptable, apart from a violation.
func (c *contender) Request(a *steps.Administrator, preferred ...uint64) {
	p := state.SeededProc{Proc: a.Proc, Rng: a.Rand}
	turn := calls.Turn{Step: a.Step, Number: a.Action, Rand: a.Rand}
	_ = c.runner.Take(turn, func(t calls.Turn) (calls.Call, error) { return c.admin.Next(p, t, preferred...) })
}

// Finish implements nemesis.Contender. It ends the joint configurations that may not end by
// themselves.
func (c *contender) Finish(p world.Proc) (done bool) {
	stuck := c.admin.StuckJoints()
	for _, id := range stuck {
		what := phrase.Format("ends the joint configuration of %s", phrase.Region(id))
		// After an error, the region may stay joint until the next attempt.
		_ = c.Script.Request(state.NoVariant, what, func() error { return c.Cluster.LeaveJoint(p, id) })
	}
	// A leader that has just been elected has yet to apply the entries of its predecessor.
	justElected := c.awaitedLeader
	c.awaitedLeader = c.admin.MayEnterJoint()
	return len(stuck) == 0 && !c.awaitedLeader && !justElected
}
