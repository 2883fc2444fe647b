package assembly

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/checker/txn"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/healthy"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/setup"
	"ordeal/servers/internal/shards"
	"ordeal/servers/internal/violations"
	"ordeal/world"
)

// Config specifies how the nodes of a system are run.
type Config = machines.Config

// System is a harness.System whose nodes are processes. It can perform several runs, one after the
// other. Each Start creates a new network and new machines.
type System struct {
	// Cluster holds the machines of the current or last run, and provides their faults.
	*machines.Cluster
	cfg machines.Config
	// findings holds the results of the checks of the run.
	findings *violations.Log
	// shards is nil unless the adapter implements Shards.
	shards *shards.Tracker
	// suite is nil until the machines of a run have been prepared.
	suite *healthy.Suite
	// check tests the setup. It is nil until then too.
	check *setup.Check
	// setupCheckedAt is the time at which the check of the setup began, or 0.
	setupCheckedAt world.Time
	// isMuted is set if the results of the checks do not count; see runs.HistoryChecks.
	isMuted bool
}

var _ interface {
	harness.System
	harness.Ready
	harness.Sized
	harness.Stopper
	harness.Supervised
	harness.Aborter
	harness.Extender
	known.Documenter
	known.Circumstantial
	harness.Reporter
	target.Target
} = (*System)(nil)

// New returns a system that has not started.
func New(cfg machines.Config) *System {
	return &System{Cluster: machines.New(cfg), cfg: cfg, findings: new(violations.Log)}
}

// Start implements harness.System. It starts all nodes.
func (s *System) Start(testbed *harness.Testbed) error {
	if testbed.Dir == "" {
		return fmt.Errorf("a system of processes requires Config.Wall: %w", errors.ErrUnsupported)
	}
	*s = *New(s.cfg) // forgets the previous run
	s.findings.Now = testbed.Now
	testbed.RunsProcesses = s.RunsProcesses()
	err := s.Prepare(machines.Run{
		Seed:            testbed.Seed,
		Workload:        testbed.Workload.Name,
		Dir:             testbed.Dir,
		Out:             testbed.Out,
		StartTimeout:    testbed.StartTimeout,
		RecoveryTimeout: testbed.RecoveryTimeout,
		Now:             testbed.Now,
		GoFault:         testbed.GoFault,
		Record:          testbed.Record,
	})
	if err != nil {
		return err
	}

	var keys healthy.ShardKeys
	if adapter, ok := servers.As[servers.Shards](s.cfg.Adapter); ok {
		s.shards, err = shards.NewTracker(s.Cluster, s.Params(), adapter, machines.NodesOf(s.AllStores()), s.findings)
		if err != nil {
			return runs.Usagef("%w", err)
		}
		s.SetShards(s.shards)
		keys = s.shards
	}
	s.suite = healthy.NewSuite(s.Cluster, keys, s.findings, runs.WorkloadSeed(testbed.Seed, testbed.Workload.Name))
	s.check = setup.NewCheck(s.Cluster, s.suite, testbed.Now)
	return s.Cluster.Start()
}

// Stop implements harness.Stopper. It kills all nodes.
func (s *System) Stop() error {
	s.shards.Stop()
	if s.suite != nil {
		s.suite.Close()
	}
	return s.Cluster.Stop()
}

// Extend implements harness.Extender. A run that checks the setup has no other step or check.
func (s *System) Extend(run *harness.Handle) harness.Extension {
	s.RunConfig = run.Config()
	if setup.IsPlanned(run.Config()) {
		return harness.Extension{Start: harness.Phase{harness.Steps{s.setupStep(run), s.check.ElectionStep(run)}}}
	}
	s.isMuted = run.Config().Checks == runs.HistoryChecks
	suite := s.suite.Parts(run)
	var sharded shards.Parts
	if s.shards != nil {
		sharded = s.shards.Parts(run)
		suite.PartialHealing = s.shards.AfterRepair(run, suite.PartialHealing)
	} else {
		sharded.Steps = s.suite.Interruptions()
	}
	starts := harness.Check{Name: "start of each node", Run: func() error {
		return run.Await("starts", machines.StepTimeout, func(world.Proc) error { return s.Supervisor.CheckStarts() })
	}}
	addGaps := func() error {
		for _, g := range s.Reporter.Gaps() {
			run.AddGap(g)
		}
		return nil
	}
	_, hasExcuses := s.cfg.Adapter.(known.Documenter)
	return harness.Extension{
		HasExcuses: hasExcuses,
		Load: slices.Concat(
			sharded.FollowKeys,
			harness.Phase{suite.Operations, slices.Concat(suite.PartialHealing, sharded.Steps)},
		),
		Healed: slices.Concat(
			s.Members.CompleteResize(run),
			sharded.Repair,
			suite.Audit,
			harness.Phase{suite.Upgrade},
		),
		Quiet: slices.Concat(
			suite.Comparison,
			harness.Phase{starts},
			sharded.Lists,
			suite.Progress,
			sharded.Leaders,
			harness.Phase{sharded.Demands, harness.Steps{run.LeaderRotation()}, suite.QuietSteps, suite.PowerLoss},
		),
		Stopped:        []harness.Check{{Run: s.Supervisor.CheckHangs}, {Run: addGaps}},
		Availability:   s.suite.Availability,
		CompareRunning: suite.CompareRunning,
		Revise:         suite.Revise,
		Hold:           suite.Hold,
	}
}

// setupStep declares the step that checks the setup, and records when it begins.
func (s *System) setupStep(run *harness.Handle) harness.StepKind {
	kind := s.check.Step(run)
	check := kind.Run
	kind.Run = func(step *harness.StepRun) error {
		s.setupCheckedAt = s.findings.Now()
		return check(step)
	}
	return kind
}

// CompareReplicas waits until all stores have the same views. Its result is that of a harness.Check.
func (s *System) CompareReplicas(p world.Proc) error { return s.suite.CompareReplicas(p) }

// StoreNodes returns the members that store data, as the adapter sees them. The system must have started.
func (s *System) StoreNodes() []*servers.Node { return machines.NodesOf(s.Stores()) }

// Ready implements harness.Ready.
func (s *System) Ready(world.Proc) error { return s.Startup.Ready() }

// ValueBytesMax implements harness.Sized.
func (s *System) ValueBytesMax() int { return machines.ValueBytesMax(s.cfg.Adapter) }

// Isolation implements harness.Isolated.
func (s *System) Isolation() txn.Level {
	if a, ok := servers.As[harness.Isolated](s.cfg.Adapter); ok {
		return a.Isolation()
	}
	return txn.StrictSerializable
}

// Supervise implements harness.Supervised.
func (s *System) Supervise() (crashLoop bool) { return s.Supervisor.Supervise() }

// Diagnose implements harness.Supervised.
func (s *System) Diagnose() harness.Diagnosis { return s.Supervisor.Diagnose() }

// Incidents implements harness.Supervised. It adds the results of the checks to those of the nodes.
func (s *System) Incidents(faults []world.FaultRecord) ([]checker.Violation, map[string]int) {
	ofNodes, explained := s.Supervisor.Incidents(faults)
	if s.isMuted {
		return ofNodes, explained
	}
	found, _ := s.findings.Results()
	if s.setupCheckedAt > 0 && !s.check.HasPassed() {
		// The mistake in the setup may have caused these violations.
		found = slices.DeleteFunc(found, func(v checker.Violation) bool { return v.At > s.setupCheckedAt })
	}
	return append(ofNodes, found...), explained
}

// Assertions implements harness.Supervised. It adds the properties of the checks to those of the nodes.
func (s *System) Assertions() []checker.CheckCount {
	if s.isMuted {
		return s.Supervisor.Assertions()
	}
	_, checks := s.findings.Results()
	return append(checks, s.Supervisor.Assertions()...)
}

// Documented implements known.Documenter.
func (s *System) Documented(c known.Circumstances) *known.Excuse {
	if d, ok := s.cfg.Adapter.(known.Documenter); ok {
		return d.Documented(c)
	}
	return nil
}

// AddCircumstances implements known.Circumstantial.
func (s *System) AddCircumstances(c *known.Circumstances) { s.Reporter.AddCircumstances(c) }

// AddToReport implements harness.Reporter.
func (s *System) AddToReport(page *report.Data) { s.Reporter.AddToReport(page) }

// AddToSummary implements harness.Reporter. Summary.Details receives the setup.Facts.
func (s *System) AddToSummary(sum *runs.Summary) {
	s.Reporter.AddToSummary(sum)
	facts := setup.Facts{StartFacts: s.Startup.Facts()}
	if s.suite != nil {
		s.suite.AddReached(sum.Reached)
		if sum.Verdict == checker.OK {
			sum.Warnings = append(sum.Warnings, s.suite.ViewWarnings()...)
		}
		facts = s.check.Facts(facts.StartFacts)
	}
	sum.Details, _ = json.Marshal(facts) // cannot fail
}
