package process

import (
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// quietTimeout bounds each check and step of a healed system, whose parts have bounds of their own.
const quietTimeout = 15 * time.Minute

// Extend implements harness.Extender.
func (s *System) Extend(run *harness.Handle) harness.Extension {
	if isSetupCheck(run.Config()) {
		return harness.Extension{Steps: []harness.StepKind{s.setupKind(run)}}
	}
	o := s.operations
	o.prepare()
	loads := append([]string{run.Config().Workload}, run.Config().Companions...)
	quiet := &quietSteps{run: run, checks: &quietChecks{operations: o, loads: loads}}
	return harness.Extension{
		Steps:  append([]harness.StepKind{o.stepKind()}, quiet.kinds()...),
		Checks: s.checks(run, quiet),
		Revise: quiet.revise,
		Hold:   o.hold,
	}
}

// checks returns the checks that the adapter supports.
func (s *System) checks(run *harness.Handle, quiet *quietSteps) (all []harness.Check) {
	restartSurvivors := func() error {
		s.keepsSurvivors.Store(false) // the healing follows
		return nil
	}
	all = append(all, harness.Check{At: harness.FaultsEnded, Run: restartSurvivors})
	starts := func() error {
		return run.Await("starts", quietTimeout, func(world.Proc) error { return s.checkStarts() })
	}
	all = append(all, harness.Check{Name: "start of each node", At: harness.Quiescent, Run: starts})
	if s.resizer != nil {
		all = append(all, s.resizer.check(run))
	}
	if s.shards != nil {
		all = append(all, s.shards.checks(run)...)
	}
	if s.operations.generator != nil {
		audit := func() error {
			err := run.Await("audit", quietTimeout, func(world.Proc) error { return s.operations.end() })
			if err != nil {
				quiet.obstacle = errUnrestored
			}
			return err
		}
		all = append(all, harness.Check{Name: "audit of operations", At: harness.Healed, Run: audit})
	}
	if s.hasViews() {
		compare := func() error { return run.Await("compare", quietTimeout, s.CompareReplicas) }
		all = append(all, harness.Check{Name: "comparison of replicas", At: harness.KeysRead, Run: compare})
	}
	loads, _ := run.Config().Loads() // the harness has reported the error
	if slices.ContainsFunc(loads, workloads.Workload.IsKeyValue) {
		progress := func() error {
			history := run.History()
			acknowledged := acknowledgedWrites(history)
			return run.Await("progress", quietTimeout, func(world.Proc) error {
				if err := s.checkProgress(acknowledged); err != nil || !acknowledged[checker.Put] {
					return err
				}
				return s.checkWritesEverywhere(writtenKeys(history))
			})
		}
		all = append(all, harness.Check{Name: "calls through each node", At: harness.Quiescent, Run: progress})
	}
	if s.shards != nil {
		all = append(all, s.shards.leadersCheck(run))
	}
	return all
}

// setupStep is the name of the step that performs CheckSetup.
const setupStep = "check-setup"

// setupCheckStarts bounds CheckSetup, as a multiple of the start limit.
const setupCheckStarts = 5

// setupPlan returns the text of the plan that only checks the setup for runs like c. Any fault can make
// a call time out or be refused, so the check pauses and kills nodes unless those runs have no faults.
func setupPlan(c harness.Config) string {
	step := nemesis.Step{Stage: nemesis.After, Name: setupStep}
	families, _ := nemesis.ParseFamilies(c.Nemesis) // the driver has reported the error
	switch {
	case len(families) == 0 && c.Schedule == "":
		step.Families = []string{} // nil would allow all families
	case c.Unhealed:
		step.Families = []string{TransferFamily, pauseFamily}
	}
	return nemesis.Plan{Steps: []nemesis.Step{step}}.String()
}

// isSetupCheck reports whether the plan of a run begins with the check of the setup.
func isSetupCheck(c harness.Config) bool {
	plan, _ := nemesis.ParsePlan(c.Schedule) // the harness reports the error
	return len(plan.Steps) > 0 && plan.Steps[0].Name == setupStep
}

// setupKind declares the step that performs CheckSetup.
func (s *System) setupKind(run *harness.Handle) harness.StepKind {
	return harness.StepKind{
		Name:        setupStep,
		About:       "each call of the client is tested, also while the nodes are paused or killed",
		Stage:       nemesis.After,
		ChecksSetup: true,
		Uses:        []string{killFamily, TransferFamily, pauseFamily},
		Run: func(step *harness.StepRun) error {
			s.setupCheckedAt = s.findings.now()
			s.operations.disturbedAt.Store(int64(s.setupCheckedAt)) // no record shows the faults of the check
			warnings := make(chan []string, 1)                      // the check may outlast its limit
			limit := setupCheckStarts * s.checkTimeUnit()
			err := run.Await("check", limit, func(world.Proc) error {
				found, err := s.CheckSetup(step.Step)
				warnings <- found
				return err
			})
			select {
			case found := <-warnings:
				run.Warn(found...)
			default:
			}
			return err
		},
	}
}
