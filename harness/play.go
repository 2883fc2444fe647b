package harness

import (
	"errors"
	"slices"
	"time"

	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/world"
)

// Time limits for a healed system, on the run's clock.
const (
	// RecoveryTimeout is the time after healing within which a system must serve again.
	RecoveryTimeout = 30 * time.Second
	// drainTimeout bounds the wait for the clients, and for the nemesis, to finish.
	drainTimeout = 30 * time.Second
)

// postViolationPeriod is how long the faults continue after a violation, so that the report shows
// its effect on clients.
const postViolationPeriod = time.Second

// player performs a plan. It decides the order of everything in a run, and leaves the work to the
// clients, the injector and the system's extension. They write to the record and the verdict.
type player struct {
	cfg     Config
	params  Parameters
	env     *environment
	record  *record
	verdict *verdict

	clients    *clients
	injector   *injector
	supervisor *supervisor
	judge      *judge
	// extension is zero unless the system is an Extender.
	extension Extension

	// nextEarlyCheck is the time of the next check that may cut the run, or 0 if there will be none. Its
	// intervals grow with the time since loadBegan; see early_cut.go.
	nextEarlyCheck, loadBegan world.Time
	// journal is nil if the history is only written at the end.
	journal *journal
	// violatedAt is when a poll first noticed a violation, or 0. It stays 0 without a Monitor.
	violatedAt world.Time
	// violatedBeforeFaults is set if a run with a Monitor has failed before its first fault was
	// due.
	violatedBeforeFaults bool
	// stoppedEarly is set if the run ended during its faults, or at Config.CutAt.
	stoppedEarly bool
	// ended is set once the rest of the run is skipped, as after Handle.End.
	ended bool
}

// newPlayer returns a player without a plan.
func newPlayer(c Config, params Parameters, env *environment, rec *record, vd *verdict) *player {
	p := &player{cfg: c, params: params, env: env, record: rec, verdict: vd}
	p.supervisor = &supervisor{env: env, verdict: vd}
	p.clients = &clients{
		cfg:     c,
		env:     env,
		record:  rec,
		verdict: vd,
		knobs:   params.Knobs,
		burst:   params.Burst,
	}
	p.injector = &injector{cfg: c, env: env, record: rec, verdict: vd, clients: p.clients, supervisor: p.supervisor}
	p.judge = &judge{env: env, record: rec, verdict: vd, clients: p.clients, supervisor: p.supervisor}
	p.injector.judge = p.judge
	if params.FaultOptions != nil {
		p.injector.election = params.FaultOptions.Election
	}
	env.onPoll = p.poll
	return p
}

// extend adds the steps and checks of a system that has started.
func (p *player) extend(system Extender) {
	p.extension = system.Extend(&Handle{player: p})
	if p.cfg.Checks == runs.HistoryChecks {
		p.extension.Monitor = nil
	}
	p.verdict.monitor = p.extension.Monitor
	p.judge.declare = p.extension.Availability
	p.injector.holdCalls = p.extension.Hold
}

// play performs the phases start, load, healed and quiet. It returns only errors of the harness.
func (p *player) play() (err error) {
	if !p.awaitReady() {
		return nil
	}
	p.perform(p.extension.Start)
	if p.ended || p.record.checksSetup() {
		return nil
	}
	if p.journal, err = openJournal(p.cfg); err != nil {
		return err
	}

	load, healed, quiet := p.load(), p.healed(), p.quiet()
	if !p.record.main().Load.HasClients() {
		load, healed = nil, nil
	}
	p.expect(slices.Concat(load, healed, quiet))
	p.listOmittedEnding(quiet)
	p.beginEarlyChecks()
	p.perform(load)
	p.endEarlyChecks()
	if p.judge.hasReported && !p.verdict.muted {
		p.ended, p.stoppedEarly = true, true // the remaining checks would wait for the same outage
	}
	p.perform(healed)
	p.performUntilViolated(quiet)
	return nil
}

// load returns the phase in which the clients run under faults: first those of the schedule, and
// then those of one step after another.
func (p *player) load() Phase {
	concurrent, sequential := p.extension.Load.cutAtSequentialSteps()
	phase := slices.Concat(
		Phase{Check{Run: p.clients.start}},
		concurrent,
		Phase{Check{Run: p.injectSchedule}},
	)
	if p.cfg.Unhealed {
		return phase
	}
	if len(p.record.stepsOf(sequential.kinds())) > 0 {
		phase = append(phase, Check{Name: recoveryCheck, Run: p.healBeforeSteps})
	}
	return append(phase, sequential...)
}

// healed returns the phase in which the system must recover, and serve every key.
func (p *player) healed() Phase {
	if p.cfg.Unhealed {
		return nil
	}
	phase := append(Phase{Check{Name: healingCheck, Run: p.heal}}, p.extension.Healed...)
	if p.injector.hasBegunUpgrade() {
		phase = append(phase, Check{Name: upgradeCheck, Run: p.finishUpgrade})
	}
	return append(phase,
		Check{Run: p.clients.drain},
		Check{Name: finalReadsCheck, Run: p.finalReads},
		Check{Name: finalProbesCheck, Run: p.judge.probeQuietSystem},
	)
}

// quiet returns the phase in which the replicas are compared, and the steps of the ending follow.
func (p *player) quiet() Phase {
	switch {
	case p.cfg.Unhealed:
		return nil
	case p.verdict.muted:
		return slices.DeleteFunc(slices.Clone(p.extension.Quiet), isSkippable)
	}
	return p.extension.Quiet
}

// checkStopped performs the phase stopped, which follows play however that has ended.
func (p *player) checkStopped() {
	// Incidents count even if the system has not become ready.
	if system, ok := p.cfg.System.(Supervised); ok {
		p.verdict.addIncidents(system, p.record.faults())
	}
	for _, c := range p.extension.Stopped {
		p.runCheck(c.Name, c.Run)
	}
}

// awaitReady waits for a system that implements Ready, and reports whether the system serves.
func (p *player) awaitReady() bool {
	system, ok := p.cfg.System.(Ready)
	if !ok {
		return true
	}
	err := p.env.awaitReady(system, p.cfg.StartLimit())
	if err != nil {
		p.verdict.markInconclusive(known.KindNotStarted, err)
	}
	return err == nil
}

// injectSchedule injects the faults of the plan's schedule, and ends the run if they stop early.
func (p *player) injectSchedule() error {
	p.violatedBeforeFaults = p.extension.Monitor != nil && p.verdict.violated()
	p.stoppedEarly = p.injector.injectFaults(p.shouldStop)
	p.ended = p.ended || p.stoppedEarly
	if p.cfg.Unhealed {
		p.clients.awaitScript()
	}
	return nil
}

// healBeforeSteps ends the faults of the schedule, and calms the clients.
func (p *player) healBeforeSteps() error {
	p.clients.reduceLoad(p.injector.election)
	p.examineSurvivors()
	return p.injector.healAll(recoveryCheck)
}

// finishUpgrade upgrades the nodes that the schedule has left. The additional faults are recorded
// as if they followed the schedule.
func (p *player) finishUpgrade() error {
	return p.injector.finishUpgrade(0 /* step */, len(p.record.plan.Schedule))
}

// heal ends all faults, and keeps the nodes of a Supervised system running from then on.
func (p *player) heal() error {
	p.examineSurvivors()
	p.clients.healedAt = p.env.Now()
	err := p.injector.healAll(healingCheck)
	if system, ok := p.cfg.System.(Supervised); ok {
		p.supervisor.start(system)
	}
	return err
}

// shouldStop reports whether the faults should end before their time. An unhealed run continues
// after a violation, because shrinking looks for the violation's effect on clients.
func (p *player) shouldStop() bool {
	if p.setupError() != nil || p.ended {
		return true
	}
	if p.cfg.Unhealed {
		return false
	}
	// Faults would only distract from a violation that has needed none.
	return p.violatedBeforeFaults || (p.violatedAt != 0 && p.env.Now().Sub(p.violatedAt) >= postViolationPeriod)
}

// setupError returns the reason why the run cannot have a verdict on the system, or nil.
func (p *player) setupError() error {
	if p.clients.unsupported != "" {
		return errors.New(p.clients.unsupported)
	}
	if system, ok := p.cfg.System.(Aborter); ok {
		return system.Aborted()
	}
	return nil
}

// poll updates the record, reports the progress, and looks for violations.
func (p *player) poll() {
	p.env.table.Poll()
	p.record.quorums.poll(p.env.target, p.env.Now())
	p.reportProgress()
	p.checkEarly()
	if p.extension.Monitor == nil {
		return
	}
	if p.violatedAt == 0 && p.verdict.violated() {
		p.violatedAt = p.env.Now()
		p.env.beginAftermath()
	}
	p.extension.Monitor.Poll()
}

// reportProgress calls Config.OnProgress and updates the journal.
func (p *player) reportProgress() {
	p.journal.flush(p.env, p.record.main().recs)
	if p.cfg.OnProgress != nil {
		p.cfg.OnProgress(p.record.progress())
	}
}
