package harness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
)

// A misbehaving system never causes an error: it changes the verdict, and the run continues to its
// report. Errors are reserved for usage errors and failures of the harness.

// Run performs one run in this process and writes its directory. An error means that the run could
// not be performed. Failures of the system under test and errors of Ordeal itself are reported in
// the summary.
func Run(c Config) (*runs.Summary, error) {
	c.ConfirmExcuses, c.KeepsFailure = true, true
	return runs.Runner{InProcess: InProcess(c.System)}.Run(context.Background(), c.WithDefaults())
}

// InProcess returns the [runs.Runner.InProcess] that performs runs of a system with Execute.
func InProcess(system System) func(runs.Config) (*runs.Summary, error) {
	return func(c runs.Config) (*runs.Summary, error) { return Execute(Config{Config: c, System: system}) }
}

// Execute performs a run on behalf of an Executor. Unlike Run, it applies no defaults and expects
// that c.Out exists, and it leaves summary.json to the Runner.
func Execute(c Config) (_ *runs.Summary, err error) {
	defer runs.RecoverInternal(&err)
	run, err := Prepare(c)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, run.Close()) }()
	run.Play()
	return run.Finish()
}

// Prepared is a run whose system has started and whose plan is known. It is for programs that need
// only a part of Execute, for example to print the plan. Its methods must be called in the order
// Play, Finish, Close, of which only Close is required.
type Prepared struct {
	*player

	// planned is set if the system has started, and has a plan.
	planned bool
	// playErr is an I/O error that ended Play.
	playErr error
	// stopped is set once the system has been stopped.
	stopped bool
}

// Prepare checks the configuration, creates the world, starts the system and makes the plan. No
// time passes in a simulated world. A system that fails to start is no error, but makes the run
// INCONCLUSIVE. Like Execute, Prepare applies no defaults.
func Prepare(c Config) (*Prepared, error) {
	if err := cmp.Or(c.checkSystem(), c.Validate()); err != nil {
		return nil, runs.Usagef("%w", err)
	}
	loads, _ := c.Loads() // Validate has reported the error
	histories, err := newHistoryChecker(c, loads)
	if err != nil {
		return nil, runs.Usagef("%w", err)
	}
	params := c.parameters()
	if !loads[0].HasClients() && !params.WithoutClients {
		return nil, runs.Usagef("%s", loads[0].MissingFeature(nil))
	}
	if err := checkReliable(params.World.Net); err != nil {
		return nil, runs.Usagef("%w", err)
	}
	env, err := openEnvironment(c, params, loads[0])
	if err != nil {
		return nil, err
	}

	rec := newRecord(c, env, loads)
	histories.record = rec
	histories.engine = params.Engine
	vd := newVerdict(env, histories)
	vd.muted = c.Checks == runs.HistoryChecks
	if vd.muted {
		vd.warn(mutedWarning)
	}
	run := &Prepared{player: newPlayer(c, params, env, rec, vd)}
	if err := run.startAndPlan(); err != nil {
		return nil, errors.Join(err, run.Close())
	}
	return run, nil
}

// startAndPlan starts the system, and makes the plan.
func (r *Prepared) startAndPlan() error {
	defer r.recoverPanic()
	r.record.stages.begin(runs.StartStage, 0 /* step */)
	switch err := r.env.start(r.cfg.System); {
	case errors.Is(err, errors.ErrUnsupported) || runs.IsUsage(err):
		return runs.Usagef("%w", err)
	case err != nil:
		r.verdict.markInconclusive(known.KindNotStarted, err)
		return nil
	}
	if system, ok := r.cfg.System.(Extender); ok {
		r.extend(system)
	}
	r.declareEnding()
	kinds, err := r.extension.kinds()
	if err != nil {
		return runs.Usagef("%w", err)
	}
	planned, err := r.makePlan(kinds)
	if err != nil {
		return runs.Usagef("%w", err)
	}
	r.record.setPlan(planned, kinds)
	if r.params.FaultOptions == nil { // otherwise the system may have the faults with another seed
		r.addImpossibleFaults()
	}
	r.record.armMessageFaults(&r.clients.clock)
	r.planned = true
	// The plan is written first, so that a run that kills its process can be repeated.
	return r.cfg.WriteFile(runs.ScheduleFile, planned.String())
}

// Play runs the clients, injects the faults, heals the system, reads all keys and performs the
// remaining steps. It does nothing if the system has not started. A panic ends it and is recorded.
func (r *Prepared) Play() {
	defer r.recoverPanic()
	if !r.record.checksSetup() && r.record.main().Load.HasClients() {
		r.verdict.expect(historyCheck)
		r.verdict.expect(runs.AvailabilityCheck)
	}
	defer r.record.stages.end()
	disarm := r.env.armCut()
	defer disarm()
	defer func() { r.clients.stopping = true }() // after a panic, the world cannot wake them
	if r.planned {
		r.playErr = r.play()
	}
}

// recoverPanic records the panic or the cut that ends the run, if any. It must be deferred
// directly.
func (r *Prepared) recoverPanic() {
	switch recovered := recover(); recovered {
	case nil:
	case errCut:
		r.stoppedEarly = true
	default:
		r.verdict.recordPanic(recovered, string(debug.Stack()))
	}
}

// Finish stops the system, checks the history, and writes the history and the report. It writes no
// files for a run that is OK if Config.FailedOnly is set.
func (r *Prepared) Finish() (*runs.Summary, error) {
	if r.cfg.DataDir == "" { // the owner of that directory knows whether its disk is real
		if err := runs.CheckSpace(r.env.testbed.Dir, runs.RunReserve); err != nil {
			return nil, err
		}
	}
	if err := r.setupError(); err != nil {
		return nil, runs.Usagef("%w", err)
	}
	if err := errors.Join(r.playErr, r.stopSystem()); err != nil {
		return nil, fmt.Errorf("finish run: %w", err)
	}
	if err := r.check(); err != nil {
		return nil, fmt.Errorf("check history: %w", err)
	}

	res := r.results()
	if r.cfg.LoadKnown != nil {
		if err := r.cfg.LoadKnown(&res.loaded.Config); err != nil {
			return nil, fmt.Errorf("load known failures: %w", err)
		}
	}
	if err := res.revealHidden(); err != nil {
		return nil, fmt.Errorf("check history: %w", err)
	}
	res.applyGaps()
	sum := res.summary()
	if r.cfg.Out == "" || (r.cfg.FailedOnly && sum.Verdict == checker.OK) {
		return sum, nil
	}
	if err := res.write(sum); err != nil {
		return nil, fmt.Errorf("write run directory %s: %w", r.cfg.Out, err)
	}
	return sum, nil
}

// check completes the verdict from the record of a system that has stopped.
func (r *Prepared) check() error {
	vd := r.verdict
	result, err := vd.histories.check()
	if err != nil {
		return err
	}
	if result.Verdict == checker.INCONCLUSIVE && !result.Undecided && (r.cfg.Script != nil || r.record.checksSetup()) {
		// A script may leave a workload without operations. A case that needs one lists that need.
		result.Verdict = checker.OK
		result.Reasons = nil
	}
	hadClients := r.record.hadClients() // otherwise the only reason is that the system did not start
	if hadClients {
		vd.merge(result)
		vd.endHistoryCheck(result)
	}
	r.checkStopped()
	if vd.monitor != nil {
		vd.merge(vd.monitor.Result())
	}
	if hadClients && !r.record.checksSetup() { // that check leaves outages to the runs
		vd.checkStrength(r.record, r.stoppedEarly)
	}
	if hadClients && !vd.panicked && !r.record.checksSetup() {
		r.judge.conclude(!r.stoppedEarly)
	}
	vd.requireChecks()
	return nil
}

// Summary returns the outcome of the run so far. Before Finish, the verdict omits the history and
// the Monitor.
func (r *Prepared) Summary() *runs.Summary { return r.results().summary() }

// results returns the writer of the run's results.
func (p *player) results() *results { return &results{player: p, loaded: p.cfg} }

// stopSystem stops a Stopper, once.
func (r *Prepared) stopSystem() error {
	system, ok := r.cfg.System.(Stopper)
	if !ok || r.stopped {
		return nil
	}
	r.stopped = true
	return system.Stop()
}

// Close releases the system and the world.
func (r *Prepared) Close() error {
	if r.verdict.panicked {
		// A world that panicked in the middle of an event may panic again.
		defer func() { _ = recover() }()
	}
	r.journal.close()
	return errors.Join(r.stopSystem(), r.env.close())
}
