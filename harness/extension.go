package harness

import (
	"errors"
	"math/rand/v2"
	"time"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/harness/known"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// Extender is implemented by a System that adds steps and checks of its own to a run.
type Extender interface {
	// Extend is called once per run, after Start and before the plan is made. It must not advance
	// time. The functions of the result use run to wait, to start procs and to report violations.
	Extend(run *Handle) Extension
}

// Extension holds everything that a system adds to a run. All fields are optional.
//
// Whatever disturbs the system must be a step, so that users can see, select and shrink it. Whatever
// only observes the system, or uses it as a client does, is a check.
//
// A run has five phases. The system lists its checks and steps for each, in their order. A run with
// Config.Unhealed goes from the faults of its schedule directly to the phase Stopped.
type Extension struct {
	// Start begins once the system is Ready. A step in this phase tests the test itself, such as the
	// client that a user has written. It must be all of its plan, and replaces the workload. If it
	// returns an error other than Inapplicable, a run without a violation is INCONCLUSIVE with
	// known.KindInvalidSetup.
	Start Phase
	// Load begins once the clients have started. The schedule is injected after the list or, if that
	// has steps that are not Concurrent, before them. During those steps, the clients go to the
	// regions that change, and are otherwise calm. A step belongs here unless it may lose data by
	// design, or needs a silent system.
	Load Phase
	// Healed begins once all faults have been healed. The clients continue to its end, unless
	// Handle.StopClients stops them. The final reads and probes follow, and so test its steps.
	Healed Phase
	// Quiet follows the final reads. Its checks are skipped once the run has a violation, because
	// they would mostly find its consequences.
	Quiet Phase
	// Stopped follows the stop of the system and the check of the history. Every run reaches it.
	Stopped []Check

	// Availability returns what the system promises, and its excuses so far. It must not block, and is
	// also called after the system has stopped. Without it, the system promises only to recover.
	Availability func() Availability
	// Monitor checks the system continuously.
	Monitor Monitor
	// Revise is called once the plan has been generated or parsed, and may change a generated one. An
	// error is a usage error.
	Revise func(*Draft) error
	// Hold suspends the calls of the system's steps to one node, for a fault that needs the node idle.
	// Node 0 resumes them. It is called from the proc of the fault.
	Hold func(node world.NodeID)
}

// Phase lists what happens in one phase of a run, in order.
type Phase []Part

// Part is an element of a phase: a [Check] or [Steps].
type Part interface {
	// expect declares the part's due checks.
	expect(*player)
	// perform performs the part, and records its results.
	perform(*player)
}

// Steps declares kinds of steps, and is the place in a phase at which the plan's steps of these kinds
// are performed, in the order of the plan. Either all of the kinds are Concurrent or none is. The
// names of all kinds of a system must differ.
type Steps []StepKind

// Check is a procedure that runs at a fixed point of every run, whatever the plan.
type Check struct {
	// Name identifies the check in Summary.Due. A run is OK only if all named checks have finished.
	// Checks may share a name, whose last result then counts. A check without a name has no result
	// unless it returns an error; it may, for example, start a proc that observes the system.
	Name string
	// Diagnostic is set if the check may explain an earlier violation. Not even the phase Quiet then
	// skips it.
	Diagnostic bool
	// Run performs the check. It may advance time, but must not block in any other way; see
	// Handle.Await. It returns
	//
	//   - nil if the check has finished;
	//   - a *checker.Violation, which fails the run, or ErrViolated if it has reported one itself;
	//   - an error that wraps ErrVanished, ErrCatchingUp, ErrNoResponse or ErrNotStarted, which also
	//     fails the run;
	//   - an [Inapplicable] if the run lacks a precondition; or
	//   - any other error, which makes the run INCONCLUSIVE, or fails it if a node is in a crash loop.
	Run func() error
}

// Results of checks and steps that fail the run.
var (
	// ErrViolated is the result of a check that has found a violation, and has reported it through
	// Handle.Violate or as an incident of a Supervised system.
	ErrViolated = errors.New("the check has found a violation")
	// ErrVanished indicates that the system denies the existence of an object, such as a stream or
	// a table, whose creation it had acknowledged.
	ErrVanished = errors.New("vanished after its creation was acknowledged")
	// ErrCatchingUp indicates that a replica is missing or, by its own account, not yet current.
	ErrCatchingUp = errors.New("the replica has not caught up")
	// ErrNoResponse indicates that a node of a healed system has left a request unanswered for as
	// long as the system may take to recover.
	ErrNoResponse = errors.New("no response")
	// ErrNotStarted indicates that a node of a healed system has not served since its last start, within
	// the time that the system may take to recover.
	ErrNotStarted = errors.New(known.KindFailedStart)
)

// Inapplicable is the result of a check whose precondition the run lacks, and names that
// precondition. It is only for a situation in which a correct system need not pass the check.
type Inapplicable string

// Error returns the missing precondition.
func (e Inapplicable) Error() string { return string(e) }

// Monitor checks the invariants of a system while it runs. The faults of a run with a Monitor end
// one second after the first violation, and do not begin if that precedes them, unless the run has
// Config.Unhealed.
type Monitor interface {
	// Poll is called whenever the run begins to wait, and then every 100 ms of its clock.
	Poll()
	// Result returns the verdict so far. It may be called after each event, and must be cheap while
	// there is no violation.
	Result() checker.Result
	// CheckCounts returns the system's properties, with the number of times each was evaluated.
	CheckCounts() []checker.CheckCount
}

// Draft is a plan that has not begun.
type Draft struct {
	nemesis.Plan
	// Given is set if the plan comes from the configuration. It must then stay as it is.
	Given bool
	// Nemesis holds the requested faults. A generated plan must have no others.
	Nemesis nemesis.Selection
	// Episodes describes how the schedule was generated. It is empty for a given plan.
	Episodes []nemesis.Episode
	// Rand has generated the schedule, and may generate further faults.
	Rand *rand.Rand
}

// Handle is the access of a system's steps and checks to their run.
//
// It is not safe for concurrent use. Procs that Go has started may use it, because they take turns,
// but must not call the methods that advance time: WaitWhile, Await, StopClients and Upgrade. The
// function that Await runs must not use it at all.
type Handle struct{ player *player }

// Config returns the configuration of the run.
func (h *Handle) Config() Config { return h.player.cfg }

// Keys returns the keys that the clients of the main workload have used.
func (h *Handle) Keys() *workloads.KeySet { return h.player.record.main().Keys }

// History checks the histories of all workloads, unless that has been done, and returns that of the
// main workload. Violated then includes their violations. The final reads must have ended. The
// result is nil if a history cannot be checked, in which case the run ends with that error.
func (h *Handle) History() *checker.History {
	if _, err := h.player.verdict.histories.check(); err != nil {
		return nil
	}
	return h.player.record.main().history
}

// RecordHistory is for a step that replaces the workload. It adds operations that have returned to the
// history of the main workload, which the run then checks as usual.
func (h *Handle) RecordHistory(ops []checker.Op) {
	t := h.player.record.main()
	for _, op := range ops {
		for len(t.recs) <= op.Client {
			t.recs = append(t.recs, checker.NewRecorder(len(t.recs)))
		}
		rec := t.recs[op.Client]
		rec.End(rec.Begin(op, op.Invoke), op.Outcome, op.Return)
	}
}

// Go starts a proc that runs like a client. The run waits for it when it stops the clients, so it must
// return soon after Stopped reports true.
func (h *Handle) Go(node world.NodeID, name string, f func(world.Proc)) {
	h.player.clients.goTracked(node, name, f)
}

// Stopped reports whether the clients should stop.
func (h *Handle) Stopped() bool { return h.player.clients.stopping }

// FaultsEnded reports whether the clients should stop, or have turned to the steps under load. Concurrent
// steps should end then, because later steps assume a system that is otherwise left alone.
func (h *Handle) FaultsEnded() bool { return h.player.clients.stopping || h.player.clients.calmed }

// StopClients stops the clients before the end of the phase Healed, and waits for them. The run fails
// if they do not stop in time.
func (h *Handle) StopClients() { _ = h.player.clients.drain() }

// SuspendClients keeps the clients from beginning operations, other than probes, until resume is
// called. Unlike the other methods, both are for a proc that may block, as that of StepRun.Perform.
func (h *Handle) SuspendClients() (resume func()) {
	p := h.player
	p.env.Locked(func() { p.clients.suspended = true })
	return func() { p.env.Locked(func() { p.clients.suspended = false }) }
}

// Faults returns the run's record of faults and other actions so far, sorted by their start.
func (h *Handle) Faults() []world.FaultRecord { return h.player.record.faults() }

// ResumeClients is for a step of a simulated system that loses data by design, before or after that. The
// recorded clients follow the changes of regions again, with new keys, until stop is called. Their operations
// are checked against the workload's model with the rest of the history. A system's own check of the history
// covers them only if it runs afterwards. It may be called again after stop.
func (h *Handle) ResumeClients() (stop func()) { return h.player.clients.resume() }

// WaitWhile advances time while cond holds, for at most limit. It reports whether cond stopped
// holding.
func (h *Handle) WaitWhile(cond func() bool, limit time.Duration) bool {
	return h.player.env.waitWhile(cond, limit)
}

// Await runs f in a proc that may block, for example on a process, and returns its result. If f has
// not returned within limit, Await abandons it and returns an error.
func (h *Handle) Await(name string, limit time.Duration, f func(world.Proc) error) error {
	result := noResultWithin(limit)
	h.player.env.await(name, limit, func(p world.Proc) func() {
		err := f(p)
		return func() { result = err }
	})
	return result
}

// ReportProgress calls Config.OnProgress. It is for a check that advances a simulated world itself.
func (h *Handle) ReportProgress() { h.player.reportProgress() }

// Upgrade upgrades the nodes that have the old version one at a time, and records that as faults of
// the step. The system must implement target.Upgrades. If it does not serve meanwhile, Upgrade fails
// the run and returns ErrViolated.
func (h *Handle) Upgrade(step *StepRun) error {
	return h.player.injector.finishUpgrade(step.position, len(step.Schedule))
}

// Violate fails the run. If v.At is 0, the violation occurs at the current time.
func (h *Handle) Violate(v *checker.Violation) { h.player.verdict.add(v) }

// Probe is for the phase Quiet. It sends each kind of request of the workloads through each node and to each
// shard, as the run does after its final reads, and repeats those that fail. The requests are recorded. Those
// of key-value workloads use new keys, so the system may have lost their data by design.
// The result is that of a check.
func (h *Handle) Probe() error { return h.player.judge.probeQuietSystem() }

// JudgeAvailability checks the availability in the run so far, and reports a violation. It is for a check
// that repeats the requests of Availability.Histories, and must not be called from a proc.
func (h *Handle) JudgeAvailability() availability.Result { return h.player.judge.checkSoFar() }

// Violated reports whether the run has a violation so far.
func (h *Handle) Violated() bool { return h.player.verdict.violated() }

// Warn adds warnings to the summary, about anything that the verdict does not cover.
func (h *Handle) Warn(warnings ...string) { h.player.verdict.warn(warnings...) }

// End skips the rest of the run once the current check or step has returned, up to the phase Stopped.
// It is for a system that does not serve, whose further checks would only time out.
func (h *Handle) End() { h.player.ended = true }
