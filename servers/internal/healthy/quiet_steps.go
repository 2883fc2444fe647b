package healthy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/world"
)

const (
	// upgradeStep is the name of the step that upgrades the quiet system.
	upgradeStep = "upgrade-all"
	// quietUpgradesPerRun is the share of the runs that have that step, instead of upgrading nodes
	// during the faults.
	quietUpgradesPerRun = 0.33
)

// Results of a quiet step that cannot rely on the state of the system.
var (
	errUnrestored = errors.New("the effects of the generated operations were not undone")
	errAfterError = errors.New("an earlier step did not finish")
)

// quietSteps offers the checks of quiet.go to the harness, as steps on the healed system.
type quietSteps struct {
	run    *harness.Handle
	checks *quietChecks
	// obstacle is the reason why no further step can rely on the state of the system, or nil. The proc
	// of an earlier check or step may then still be running.
	obstacle error
}

// kinds returns the kinds of the quiet steps.
func (qs *quietSteps) kinds() []harness.StepKind {
	q := qs.checks
	_, hasMembers := servers.As[servers.Members](q.suite.params.Adapter)
	views := lacking(q.suite.hasViews(), "views")
	members := lacking(hasMembers, "commands that remove and add a member")
	hasEnoughNodes := len(q.suite.cluster.Voters()) >= machines.ReplaceMinNodes
	nodes := lacking(hasEnoughNodes, fmt.Sprintf("at least %d voters", machines.ReplaceMinNodes))
	operations := lacking(q.generator != nil, "generated operations")
	stopping := []string{machines.KillVariant, machines.RestartVariant}

	kinds := []harness.StepKind{
		{
			Name:        "restart-all",
			About:       "all nodes are stopped and restarted, which must change no durable view",
			Needs:       stopping,
			Unavailable: views,
			Run:         qs.withProbes(q.checkRestart),
		},
		{
			Name:        "new-member",
			About:       "an empty member replaces a node, and must arrive at the views of the others",
			Needs:       []string{servers.ReplaceVariant},
			Unavailable: cmp.Or(views, members, nodes),
			Run:         qs.withProbes(q.checkNewMember),
		},
		{
			Name:        "quiet-calls",
			About:       "generated operations run one at a time, and the views are compared after each",
			Uses:        operationVariants,
			Selective:   true,
			Unavailable: operations,
			Run:         qs.asStep(q.checkOperations),
		},
		{
			Name:        "every-call",
			About:       "each kind of generated operation is sent through each node, and must be answered",
			Uses:        operationVariants,
			Selective:   true,
			Unavailable: operations,
			Run:         qs.unlessFailed(q.checkEveryCall),
		},
		{
			Name:        "client-rounds",
			About:       "clients come and go, which must not make a server's goroutines or descriptors grow",
			Unavailable: lacking(q.suite.params.Simulated, "simulated time"),
			Run:         qs.unlessFailed(q.checkLeaks),
		},
	}
	perRun := qs.perRun(kinds)
	for i := range kinds {
		kinds[i].PerRun = perRun
	}
	return kinds
}

// lacking returns StepKind.Unavailable for a step that needs something.
func lacking(has bool, what string) string {
	if has {
		return ""
	}
	return "it needs " + what
}

// In simulated time, at least one run in quietStepOdds has a step of each kind.
const quietStepOdds = 4

// perRun returns the mean number of steps of each of the kinds. A run in real time has all of them. A
// search in simulated time has many runs, which have about one.
func (qs *quietSteps) perRun(kinds []harness.StepKind) float64 {
	if !qs.checks.suite.params.Simulated {
		return 1
	}
	families, _ := nemesis.ParseSelection(qs.run.Config().Nemesis) // the harness has reported the error
	possible := xslices.Filter(kinds, func(k harness.StepKind) bool { return k.IsPossible(families) })
	return 1 / float64(min(max(len(possible), 1), quietStepOdds))
}

// powerLossKind declares the last step of the ending. All nodes must then start, and agree again.
func (qs *quietSteps) powerLossKind() harness.StepKind {
	kind := qs.run.PowerLoss()
	cutPowerAndRead := kind.Run
	kind.Run = func(step *harness.StepRun) error {
		if qs.obstacle != nil {
			return qs.obstacle
		}
		if err := cutPowerAndRead(step); err != nil {
			return err
		}
		return qs.await(step, func() error { return qs.checks.awaitHealthy("the power loss") })
	}
	return kind
}

// upgradeKind declares the step that upgrades the quiet system.
func (qs *quietSteps) upgradeKind() harness.StepKind {
	s := qs.checks.suite
	return harness.StepKind{
		Name:        upgradeStep,
		About:       "the nodes are upgraded one at a time, which must change no durable view",
		PerRun:      quietUpgradesPerRun,
		Needs:       []string{machines.UpgradeVariant},
		Unavailable: cmp.Or(lacking(s.params.HasUpgrade, "-upgrade-to"), lacking(s.hasViews(), "views")),
		Run:         qs.upgrade,
	}
}

// revise makes a generated plan upgrade the nodes either during the faults or in a step.
func (qs *quietSteps) revise(draft *harness.Draft) error {
	if draft.Given || qs.run.Config().Unhealed || !qs.upgradeKind().IsPossible(draft.Nemesis) {
		return nil
	}
	if slices.ContainsFunc(draft.Steps, func(step nemesis.Step) bool { return step.Name == upgradeStep }) {
		isUpgrade := func(e fault.Entry) bool { return nemesis.Schedule{e}.HasUpgrade() }
		draft.Schedule = slices.DeleteFunc(draft.Schedule, isUpgrade)
	} else if !draft.Schedule.HasUpgrade() {
		isQuiet := func(step nemesis.Step) bool {
			isKind := func(k harness.StepKind) bool { return k.Name == step.Name }
			return slices.ContainsFunc(qs.kinds(), isKind) || harness.IsEndingStep(step.Name)
		}
		earlier := xslices.Count(draft.Steps, func(step nemesis.Step) bool { return !isQuiet(step) })
		draft.Steps = slices.Insert(draft.Steps, earlier, nemesis.Step{Name: upgradeStep})
	}
	return nil
}

// asStep returns the harness.StepKind.Run of a step that consists of one check.
func (qs *quietSteps) asStep(check func() error) func(*harness.StepRun) error {
	return func(step *harness.StepRun) error { return qs.await(step, check) }
}

// withProbes is like asStep, for a check that stops nodes. The clients must then be served again.
func (qs *quietSteps) withProbes(check func() error) func(*harness.StepRun) error {
	return func(step *harness.StepRun) error {
		if err := qs.await(step, check); err != nil {
			return err
		}
		return qs.run.Probe()
	}
}

// unlessFailed is like asStep, for a check that can take minutes of the run's time. It first checks the
// history, and omits the step if the run has failed anyway.
func (qs *quietSteps) unlessFailed(check func() error) func(*harness.StepRun) error {
	return func(step *harness.StepRun) error {
		qs.run.History()
		if qs.run.Violated() {
			return harness.Inapplicable("the history has a violation already")
		}
		return qs.await(step, check)
	}
}

// await performs a check as a part of a step, provided that the system is fit for it.
func (qs *quietSteps) await(step *harness.StepRun, check func() error) error {
	if qs.obstacle != nil {
		return qs.obstacle
	}
	err := qs.run.Await(step.Name, machines.StepTimeout, func(world.Proc) error { return qs.checks.run(step, check) })
	if err != nil {
		qs.obstacle = errAfterError
	}
	return err
}

// upgrade performs the step upgradeStep. It upgrades the nodes even if their views cannot be compared,
// so that the final reads test the new version.
func (qs *quietSteps) upgrade(step *harness.StepRun) error {
	qs.run.StopClients()
	if qs.run.Violated() {
		return harness.ErrViolated
	}
	q := qs.checks
	var before viewSet
	readErr := qs.await(step, func() (err error) {
		before, err = q.viewsBeforeUpgrade()
		return err
	})
	if errors.Is(readErr, harness.ErrViolated) {
		return readErr
	}
	if err := cmp.Or(qs.run.Upgrade(step), readErr); err != nil {
		return err
	}
	return qs.await(step, func() error { return q.checkUpgraded(before) })
}
