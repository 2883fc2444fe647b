package healthy

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/violations"
	"ordeal/servers/internal/wait"
	"ordeal/world"
)

// Once the faults have ended and the clients have stopped, nothing changes the system. That allows
// checks without a model: read the views, do one thing whose effect is the same in every correct
// system, and read the views again. The state is the one that the faults have left behind, so a
// restart shows what a node has failed to persist, and a new member what a snapshot omits. Each check
// disturbs the system, and is therefore a step of the plan; see quiet_steps.go.

// The properties of the quiet checks.
var (
	restartProperty = checker.Property{
		Title: "restart changed a view",
		Text:  "A restart of all nodes changes no durable view.",
	}
	upgradeProperty = checker.Property{
		Title: "upgrade changed a view",
		Text:  "An upgrade of all nodes changes no field of a durable view. It may add fields.",
	}
	validityProperty = checker.Property{
		Title:  "valid operation failed",
		Stalls: true,
		Text:   "A replacement of a member, or an operation that is declared valid, succeeds while a quorum is healthy.",
	}
)

const (
	// StableInterval is how long the views must stay the same for the system to count as quiet.
	StableInterval = 500 * time.Millisecond
	// stableAttempts is the number of such intervals that a check waits for.
	stableAttempts = 10
)

// quietChecks performs the quiet checks of a run. Each check returns a *checker.Violation, or another error
// if it could not be completed.
type quietChecks struct {
	*operations
	// workloads has the names of the run's workloads.
	workloads []string
	// step is the step that the current check belongs to.
	step *harness.StepRun
	// rand makes the choices of that step.
	rand *rand.Rand
	// unknownOutcomeErr is the error of the latest operation with an unknown outcome, or nil.
	unknownOutcomeErr error
}

// run performs a check as a part of a step, and records its violation.
func (q *quietChecks) run(step *harness.StepRun, check func() error) error {
	q.step = step
	q.rand = step.Rand(0)
	err := q.repairSuspects()
	if err == nil {
		err = check()
	}
	if v, ok := errors.AsType[*checker.Violation](err); ok {
		q.suite.findings.Add(v)
		return harness.ErrViolated
	}
	return err
}

// repairSuspects repairs the nodes that have continued to serve with damaged files. They could
// otherwise fail, and be repaired, in the middle of a check.
func (q *quietChecks) repairSuspects() error {
	for _, m := range q.suite.cluster.Stores() {
		if !m.IsSuspect() {
			continue
		}
		// The repair must not hide what the damage has done.
		if err := q.awaitHealthy("the faults"); err != nil {
			return err
		}
		q.note(noVariant, "repairs "+m.Name+", which has had damaged files", m)
		repair := func() error { return q.suite.cluster.Members.Repair(m) }
		if err := wait.Retry(q.suite.params.RecoveryLimit, q.suite.retryInterval(), repair); err != nil {
			return fmt.Errorf("repair %s: %v", m.Name, err) // not wrapped, because it is no violation
		}
		if err := q.awaitHealthy("the repair of " + m.Name); err != nil {
			return err
		}
	}
	return nil
}

// awaitHealthy waits until all stores serve and have the same views.
func (q *quietChecks) awaitHealthy(event string) error {
	if err := q.startAll(event); err != nil {
		return err
	}
	_, err := q.awaitAgreedViews(agreementProperty, event)
	return err
}

// checkRestart stops all stores and starts them again. They keep their unsynced writes.
func (q *quietChecks) checkRestart() error {
	before, err := q.awaitStableViews("the faults")
	if err != nil {
		return err
	}
	if q.rand.IntN(2) == 0 {
		q.note(q.stopVariant(), "stops all nodes with SIGTERM, and restarts them", q.suite.cluster.Stores()...)
		_, err = q.suite.cluster.Processes().StopGracefully(machines.IDsOf(q.suite.cluster.Stores()))
	} else {
		q.note(q.stopVariant(), "kills all nodes with SIGKILL, and restarts them", q.suite.cluster.Stores()...)
		err = wait.Each(q.suite.cluster.Stores(), (*machines.Machine).Kill)
	}
	if err != nil {
		return err
	}
	const event = "a restart of all nodes"
	if err := q.startAll(event); err != nil {
		return err
	}
	return q.expectUnchanged(restartProperty, event, func(after viewSet) *checker.Violation {
		return after.changeSince(before, servers.Durable)
	})
}

// viewsBeforeUpgrade returns the views for checkUpgraded.
func (q *quietChecks) viewsBeforeUpgrade() (viewSet, error) {
	// This step precedes the final reads, which wait for the recovery otherwise.
	if err := q.startAll("the faults"); err != nil {
		return nil, err
	}
	return q.awaitStableViews("the faults")
}

// checkUpgraded compares the views after an upgrade of all nodes with those before it.
func (q *quietChecks) checkUpgraded(before viewSet) error {
	return q.expectUnchanged(upgradeProperty, "the upgrade", func(after viewSet) *checker.Violation {
		after.dropAdditions(before)
		return after.changeSince(before, servers.Durable)
	})
}

// checkNewMember replaces a member by an empty one. The views may change, since they may list the
// members.
func (q *quietChecks) checkNewMember() error {
	m := q.randomStore()
	q.note(servers.ReplaceVariant, "removes "+m.Name+", wipes its data, and adds it as a new member", m)
	removals := m.Removals()
	replace := func() error { return q.suite.cluster.Members.ReplaceOnce(m, removals) }
	err := wait.Retry(q.suite.ValidLimit(), q.suite.retryInterval(), replace)
	q.suite.findings.Count(validityProperty, 1)
	if err != nil {
		message := fmt.Sprintf("a member of a healthy cluster was not replaced within %v: %v",
			q.suite.ValidLimit(), err)
		return validityProperty.Violation("%s", message)
	}
	event := "the replacement of " + m.Name
	if err := q.startAll(event); err != nil {
		return err
	}
	views, err := q.awaitAgreedViews(violations.NewMember, event)
	q.suite.findings.Count(violations.NewMember, len(views))
	return err
}

// awaitAgreedViews returns the views once the nodes agree on them. A lasting difference violates p,
// unless a replica lags, or p would claim a divergence without evidence. event describes what has
// preceded the difference.
func (q *quietChecks) awaitAgreedViews(p checker.Property, event string) (viewSet, error) {
	views, err := q.suite.awaitAgreement()
	if difference, ok := errors.AsType[*checker.Violation](err); ok {
		if difference.Check == catchUpProperty.Title || p.Title == agreementProperty.Title {
			return nil, difference.Suffix(", after %s", event)
		}
		return nil, differenceAfter(event, difference, p)
	}
	if violated, ok := propertyViolatedBy(err); ok {
		return nil, violated.Violation("%v, after %s", err, event)
	}
	return views, err
}

// propertyViolatedBy returns the property that an error of the adapter violates if it persists.
func propertyViolatedBy(err error) (p checker.Property, ok bool) {
	switch {
	case errors.Is(err, harness.ErrVanished):
		return harness.ObjectsExist, true
	case errors.Is(err, harness.ErrCatchingUp) || errors.Is(err, harness.ErrNoResponse):
		return harness.NodesServe, true
	}
	return p, false
}

// differenceAfter returns the violation of p for a difference between views that follows an event.
func differenceAfter(event string, difference *checker.Violation, p checker.Property) *checker.Violation {
	v := p.Violation("%s, after %s", difference.Message, event)
	v.Part = difference.Part
	v.Concerns = difference.Concerns
	return v
}

// awaitStableViews returns the views once they have stopped changing, because an acknowledged request
// may complete in the background.
func (q *quietChecks) awaitStableViews(event string) (viewSet, error) {
	before, err := q.awaitAgreedViews(agreementProperty, event)
	if err != nil || !q.suite.hasViews() {
		return nil, err
	}
	var change *checker.Violation
	for range stableAttempts {
		time.Sleep(StableInterval)
		after, err := q.awaitAgreedViews(agreementProperty, event)
		if err != nil {
			return after, err
		}
		change = after.changeSince(before, servers.Volatile)
		if change == nil {
			return after, nil
		}
		before = after
	}
	return nil, fmt.Errorf("a view keeps changing without requests: %s", change.Message)
}

// expectUnchanged violates p unless compare returns nil for the current views. It allows some time
// for that, because restarted nodes may agree on an old state while they replay their logs.
func (q *quietChecks) expectUnchanged(
	p checker.Property, event string, compare func(viewSet) *checker.Violation,
) error {
	deadline := time.Now().Add(max(ConvergenceTimeout, 2*q.suite.params.Election))
	for {
		after, err := q.awaitAgreedViews(p, event)
		if err != nil {
			return err
		}
		change := compare(after)
		if change == nil {
			q.suite.findings.Count(p, len(after))
			return nil
		}
		if time.Now().After(deadline) {
			return differenceAfter(event, change, p)
		}
		time.Sleep(viewsPauseMax)
	}
}

// startAll starts the stores that are down, and waits until all of them serve.
func (q *quietChecks) startAll(event string) error {
	stores := q.suite.cluster.Stores()
	if err := wait.Each(stores, (*machines.Machine).Start); err != nil {
		return err
	}
	err := wait.Each(stores, func(m *machines.Machine) error {
		return wait.Retry(q.suite.params.RecoveryLimit, q.suite.retryInterval(), func() error {
			err := m.CheckServing()
			if m.Exits().InCrashLoop() && !m.IsSuspect() {
				return harness.Permanent(err)
			}
			return err
		})
	})
	if err != nil {
		diagnosis := q.suite.cluster.Supervisor.Diagnose()
		v := harness.NodesStart.Violation("after %s, %s", event, cmp.Or(diagnosis.Cause, err.Error()))
		v.Concerns.Nodes = diagnosis.Nodes
		return v
	}
	return nil
}

// noVariant is the variant of an action that is no fault, such as a repair.
const noVariant = ""

// note records that the step is about to stop nodes. text begins with a verb.
func (q *quietChecks) note(variant, text string, nodes ...*machines.Machine) {
	ids := machines.IDsOf(nodes)
	q.step.RecordStop(world.FaultRecord{Variant: variant, Description: text, Nodes: ids}, ids...)
}

// stopVariant returns the variant in whose name the step stops nodes.
func (q *quietChecks) stopVariant() string {
	if q.step.Allows(machines.KillVariant) {
		return machines.KillVariant
	}
	return machines.RestartVariant
}

// randomStore returns one of the stores.
func (q *quietChecks) randomStore() *machines.Machine {
	stores := q.suite.cluster.Stores()
	return stores[q.rand.IntN(len(stores))]
}
