package harness

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/internal/cputime"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// A run has four steps, which Execute calls in order. Prepare creates the world and starts the
// system. Play runs the clients through the faults, the healing and the final reads. Finish checks
// the history and writes the files, and Close releases the world.
//
// A misbehaving system never causes an error: it changes the verdict, and the later steps still
// run, so that there is a report. Errors are reserved for usage errors and failures of the harness.

// These streams separate the random numbers of the schedule, and of the examples of faults, from
// others of the same seed.
const (
	scheduleStream = 1
	variantStream  = 2
)

// Run performs one run in this process and writes its directory. An error means that the run could
// not be performed. Failures of the system under test and errors of Ordeal itself are reported in the
// summary.
func Run(c Config) (*Summary, error) {
	c.ConfirmExcuses = true
	return Runner{}.Run(context.Background(), c.WithDefaults())
}

// Execute performs a run on behalf of an Executor. Unlike Run, it applies no defaults and expects
// that c.Out exists, and it leaves summary.json to the Runner.
func Execute(c Config) (_ *Summary, err error) {
	defer RecoverInternal(&err)
	s := NewSession(c)
	defer func() { err = errors.Join(err, s.Close()) }()
	if err := s.Prepare(); err != nil {
		return nil, err
	}
	s.Play()
	return s.Finish()
}

// Prepare checks the configuration, creates the world, starts the system and generates the plan.
// No time passes in a simulated world. Close must be called even if Prepare fails.
func (s *Session) Prepare() (err error) {
	if err := cmp.Or(s.checkSystem(), s.check()); err != nil {
		return Usagef("%w", err)
	}
	if err := s.prepareTraffic(); err != nil {
		return Usagef("%w", err)
	}
	if s.Wall {
		err = s.openWall()
	} else {
		err = s.openSimulation()
	}
	if err != nil {
		return err
	}
	defer s.recoverPanic()
	s.BeginStage(startStage)
	s.testbed.Out = s.Out
	s.testbed.Workload = s.Load
	s.testbed.StartTimeout = s.StartLimit()
	s.testbed.RecoveryTimeout = s.recoveryLimit()
	switch err := s.System.Start(s.testbed); {
	case errors.Is(err, errors.ErrUnsupported) || IsUsage(err):
		return Usagef("%w", err)
	case err != nil:
		s.markInconclusive(KindNotStarted, err)
		return nil
	}
	if own, ok := s.System.(nemesis.Target); ok && s.Target == nil {
		s.Target = own
	} else if s.Target == nil {
		s.Target = nemesis.With(s.testbed.sim, s.System) // the system's capabilities take precedence
	}
	if err := s.preparePlan(); err != nil {
		return Usagef("%w", err)
	}
	// The plan is written first, so that a run that kills its process can be repeated.
	return s.writeFile(ScheduleFile, s.Plan().String())
}

// openSimulation creates the simulated world.
func (s *Session) openSimulation() error {
	cfg := sim.Config{Seed: WorldSeed(s.Seed, s.SecondSeed), Net: s.Net, Disk: s.Disk}
	if v, ok := s.System.(Verifier); ok {
		v.Configure(s, &cfg)
	}
	closeTrace := func() error { return nil }
	if s.Trace != "" {
		f, err := os.Create(s.Trace)
		if err != nil {
			return Usagef("trace: %w", err)
		}
		trace := bufio.NewWriter(f)
		cfg.OnEvent = func(e sim.TraceEvent) { fmt.Fprintln(trace, e) } // Flush reports write errors
		closeTrace = func() error { return errors.Join(trace.Flush(), f.Close()) }
	}
	s.Sim = sim.New(cfg)
	s.Runtime = newSimRuntime(s.Sim)
	// Clients are nodes of the target, so that partitions can separate them from the servers.
	s.testbed = &Testbed{Seed: s.Seed, now: s.Sim.Now, sim: &simTarget{World: s.Sim}}
	for i := range s.Clients {
		s.testbed.sim.add(nemesis.Node{
			ID:   defaultNodeIDs.FirstClient + world.NodeID(i),
			Name: fmt.Sprintf("c%d", i),
			Role: nemesis.RoleClient,
		})
	}
	s.close = func() error {
		// errors of simulated disks do not matter, since nothing reads them again
		defer s.Sim.Close()
		return closeTrace()
	}
	return nil
}

// hasGivenPlan reports whether the run has exactly the faults and steps of Schedule.
func (c Config) hasGivenPlan() bool { return c.Schedule != "" || c.Script != nil }

// preparePlan parses the given plan, or generates one from the seed.
func (s *Session) preparePlan() (err error) {
	families, _ := nemesis.ParseFamilies(s.Nemesis) // check has reported the error
	if s.Stores == 0 {
		s.Stores = len(nemesis.NodesOf(s.Target, nemesis.RoleStore))
	}
	var kinds []StepKind
	if system, ok := s.System.(Stepper); ok {
		kinds = system.StepKinds()
	}
	if s.hasGivenPlan() {
		plan, _ := nemesis.ParsePlan(s.Config.Schedule) // check has reported the error
		s.Schedule, s.Steps = plan.Schedule, plan.Steps
		err = checkSteps(s.Steps, kinds)
	} else {
		s.Steps = ChooseSteps(kinds, families, WorkloadSeed(s.Seed, s.Workload))
		s.Steps = slices.DeleteFunc(s.Steps, func(step nemesis.Step) bool { return s.Unhealed && step.Stage == nemesis.After })
		err = s.generate(families)
	}
	if err != nil {
		return err
	}

	s.actions.now = s.Runtime.Now
	s.stepRuns = newStepRuns(s.Steps, kinds, &s.actions)
	if s.Hooks.OnSchedule != nil {
		return s.Hooks.OnSchedule(families)
	}
	return nil
}

// generate generates the schedule from the requested families, and records those that the system
// does not support. It returns an error if that leaves none.
func (s *Session) generate(families []nemesis.Family) error {
	opts := s.FaultOptions
	if opts == nil {
		opts = new(nemesis.OptionsFor(s.Target))
		opts.Lease = s.Load.Lease
	}
	for _, f := range families {
		if reason := f.Unavailable(s.Stores, *opts); reason != "" {
			s.Unavailable = append(s.Unavailable, reason)
		} else {
			s.available = append(s.available, f.Name)
		}
	}
	// A system that sets FaultOptions may support the faults with another seed.
	if len(families) > 0 && len(s.Unavailable) == len(families) && s.FaultOptions == nil {
		return fmt.Errorf("the system supports none of the requested faults: %s", strings.Join(s.Unavailable, "; "))
	}
	if s.ListVariants {
		s.Variants = nemesis.Variants(rand.New(rand.NewPCG(s.Seed, variantStream)), s.Stores, *opts)
	}
	s.Schedule, s.Episodes = nemesis.GenerateEpisodes(s.FaultRand, families, s.Duration, s.Stores, *opts)
	s.postponeUpgrade()
	return nil
}

// NewSession returns a run that has not started.
func NewSession(c Config) *Session {
	seed := c.Seed
	if c.Wall {
		seed = WorkloadSeed(seed, c.Workload)
	}
	return &Session{
		Config:     c,
		original:   c,
		NodeIDs:    defaultNodeIDs,
		traffic:    traffic{Keys: workloads.NewKeySet()},
		verdict:    checker.OK,
		startTime:  startWall(),
		startUsage: cputime.Self(),
		FaultRand:  rand.New(rand.NewPCG(seed, scheduleStream)),
		close:      func() error { return nil },
	}
}

// enterPhase notifies a Verifier of a phase, and reports whether the run continues.
func (s *Session) enterPhase(p Phase) bool {
	v, ok := s.System.(Verifier)
	return !ok || v.Verify(p)
}

// Play runs the clients, injects the faults, heals the system, reads all keys and performs the
// remaining steps. It does nothing if the system has not started. A panic ends it and is recorded.
func (s *Session) Play() {
	defer s.recoverPanic()
	if !s.SetupOnly {
		s.Expect(historyCheck)
	}
	defer s.BeginStage(noStage)
	if s.Target == nil || s.panicked || !s.enterPhase(Starting) {
		return
	}
	if err := s.awaitReady(); err != nil {
		s.markInconclusive(KindNotStarted, err)
		return
	}
	s.readyAt = s.Runtime.Now()
	if s.SetupOnly {
		s.checkSetup()
		return
	}
	if _, real := s.System.(nemesis.Target); real {
		s.ReadFrom = s.Stores
	}
	if s.Wall {
		s.Knobs.Readers = numReaders(s.Knobs.Readers, s.Clients, s.Stores, s.System)
		s.err = s.openJournal()
		if s.err != nil {
			return
		}
	}
	s.startClients()
	audits := s.startOperations()
	s.expectChecks(audits)
	s.enterPhase(ClientsStarted)
	s.startSteps()
	s.stoppedEarly = s.injectFaults(func() bool {
		return s.setupError() != nil || (s.Hooks.ShouldStop != nil && s.Hooks.ShouldStop())
	})
	if s.Unhealed {
		s.awaitScript()
	}
	if s.stoppedEarly || s.Unhealed || !s.enterPhase(FaultsEnded) {
		s.stop = true
		return
	}
	s.healAll()
	s.supervise(s.System)
	restored := !audits || s.endOperations()
	if s.Schedule.HasUpgrade() {
		s.finishUpgrade()
	}
	s.enterPhase(Healed)
	s.drain()
	if !s.enterPhase(Drained) {
		return
	}
	if s.hasPostponedUpgrade() {
		s.checkQuiet(restored) // the final reads must test the new version
	}
	s.finalReads()
	s.compareReplicas()
	if !s.hasPostponedUpgrade() {
		s.checkQuiet(restored)
	}
	s.enterPhase(Quiescent)
	s.runSteps(false /* last */)
	s.enterPhase(Stepped)
	s.runSteps(true /* last */)
}

// Finish stops the system, checks the history, and writes the history and the report. It must
// follow Play. It writes no files for a run that is OK if FailedOnly is set.
func (s *Session) Finish() (*Summary, error) {
	if err := s.setupError(); err != nil {
		return nil, Usagef("%w", err)
	}
	if err := errors.Join(s.err, s.stopSystem()); err != nil {
		return nil, fmt.Errorf("finish run: %w", err)
	}
	result, err := s.CheckHistory()
	if err != nil {
		return nil, fmt.Errorf("check history: %w", err)
	}
	started := len(s.recs) > 0 // otherwise the only reason is that the system did not start
	if started {
		s.Add(result)
		s.endHistoryCheck(result)
	}
	s.checkIncidents()
	s.enterPhase(Checked)
	if started {
		s.conclude(s.stoppedEarly)
	}
	s.requireChecks()
	if s.LoadKnown != nil {
		if err := s.LoadKnown(&s.Config); err != nil {
			return nil, fmt.Errorf("load known failures: %w", err)
		}
	}
	if err := s.revealHidden(); err != nil {
		return nil, fmt.Errorf("check history: %w", err)
	}
	s.noteDocumented()
	sum := s.Summary()
	if s.Out == "" || (s.FailedOnly && sum.Verdict == checker.OK) {
		return sum, nil
	}
	if err := s.writeResults(sum); err != nil {
		return nil, fmt.Errorf("write run directory %s: %w", s.Out, err)
	}
	return sum, nil
}

// setupError returns the reason why the run cannot have a verdict on the system, or nil.
func (s *Session) setupError() error {
	if s.unsupported != "" {
		return errors.New(s.unsupported)
	}
	if system, ok := s.System.(SetupChecker); ok {
		return system.Aborted()
	}
	return nil
}

// stopSystem stops a Stopper, once.
func (s *Session) stopSystem() error {
	system, ok := s.System.(Stopper)
	if !ok || s.stopped || s.testbed == nil {
		return nil
	}
	s.stopped = true
	return system.Stop()
}

// Close releases the system and the world.
func (s *Session) Close() error {
	if s.panicked {
		// A world that panicked in the middle of an event may panic again.
		defer func() { _ = recover() }()
	}
	s.journal.close()
	return errors.Join(s.stopSystem(), s.close())
}
