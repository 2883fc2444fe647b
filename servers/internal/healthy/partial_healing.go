package healthy

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/nemesis/steps"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/workloads"
	"ordeal/world"
)

const (
	// simulatedPartialHealings is the mean number of steps in a simulated run. A run in real time has one.
	simulatedPartialHealings = 0.4
	// degradedOperations is the number of generated operations while a store is down.
	degradedOperations = 24
)

// partialHealingKind declares the step partial-healing.
func (qs *quietSteps) partialHealingKind() harness.StepKind {
	s := qs.checks.suite
	kind := harness.PartialHealingStep
	kind.Uses = slices.Concat(kind.Uses, []string{servers.ReplaceVariant})
	kind.Run = qs.healPartially
	kind.PerRun = 1
	if s.params.Simulated {
		kind.PerRun = simulatedPartialHealings
	}
	loads, _ := qs.run.Config().Loads() // the harness has reported the error
	switch {
	case servers.TraitsOf(s.params.Adapter).NoFailover:
		kind.Unavailable = "the system promises no failover"
	case machines.SharesGateway(s.params.Adapter, s.cluster.Stores()):
		kind.Unavailable = "the clients of some nodes connect to another node, and cannot fail over"
	case len(s.cluster.Voters()) < machines.ReplaceMinNodes:
		kind.Unavailable = fmt.Sprintf("it needs at least %d voters", machines.ReplaceMinNodes)
	case !slices.ContainsFunc(loads, func(w workloads.Workload) bool { return w.Name != "election" }):
		kind.Unavailable = "a campaign cannot show whether the system serves"
	}
	return kind
}

// prepareAbsence returns the result of a step that needs a spare node, if the system cannot have it.
func (qs *quietSteps) prepareAbsence() error {
	s := qs.checks.suite
	if slices.ContainsFunc(s.cluster.Stores(), (*machines.Machine).IsSuspect) {
		return harness.Inapplicable("a node with damaged files leaves none to spare")
	}
	// Generated operations may keep the system from serving, until they are undone.
	err := qs.run.Await("audit", machines.StepTimeout, func(world.Proc) error { return s.operations.end() })
	if err != nil && !errors.Is(err, harness.ErrViolated) {
		return harness.Inapplicable(errUnrestored.Error()) // the audit after the healing reports that
	}
	return err
}

// healPartially performs the step partial-healing.
func (qs *quietSteps) healPartially(step *harness.StepRun) error {
	s := qs.checks.suite
	if err := qs.prepareAbsence(); err != nil {
		return err
	}

	var promise harness.PartialHealing
	if s.operations.generator != nil {
		promise.Meanwhile = func(_ world.Proc, m *steps.Minority, _ []target.Region) error {
			if m.Fault != steps.MinorityDown || len(m.Nodes) != 1 {
				return nil
			}
			defer qs.run.SuspendClients()()
			time.Sleep(s.params.RequestTimeout) // the requests in progress end
			return qs.checks.checkDegraded(step, m.Describe().String())
		}
	}
	return step.HealPartially(promise)
}

// checkDegraded performs operations while one store is down, as health describes. The audit and the comparison
// of replicas then show whether that store catches up.
func (q *quietChecks) checkDegraded(step *harness.StepRun, health string) error {
	q.step = step
	for _, turn := range q.turns(degradedOperations) {
		op, err := q.next(turn.Turn, turn.store, true /* quiet */)
		if err != nil {
			continue // the store may be down, and a degraded system may allow no operation
		}
		err = q.attempt(turn, op, "only "+health)
		if errors.Is(err, errUnknownOutcome) {
			break // the generator cannot tell anymore which operations are valid
		}
		if v, ok := errors.AsType[*checker.Violation](err); ok {
			q.suite.findings.Add(v)
			return harness.ErrViolated
		}
		if err != nil && !errors.Is(err, workloads.ErrNoEffect) {
			return err
		}
	}
	return nil
}
