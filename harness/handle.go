package harness

import (
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/checker/health"
	"ordeal/harness/runs"
	"ordeal/workloads"
	"ordeal/world"
)

// Handle is the access of a system's steps and checks to their run.
//
// It is not safe for concurrent use. Procs that Go has started may use it, because they take turns,
// but must not call the methods that advance time: WaitWhile, Await, StopClients and Upgrade. The
// function that Await runs must not use it at all.
type Handle struct{ player *player }

// Config returns the configuration of the run.
func (h *Handle) Config() runs.Config { return h.player.cfg.Config }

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

// RecordHistory is for a step that replaces the workload. It adds operations that have returned to
// the history of the main workload, which the run then checks as usual.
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

// Go starts a proc that runs like a client. The run waits for it when it stops the clients, so it
// must return soon after Stopped reports true.
func (h *Handle) Go(node world.NodeID, name string, f func(world.Proc)) {
	h.player.clients.goTracked(node, name, f)
}

// Stopped reports whether the clients should stop.
func (h *Handle) Stopped() bool { return h.player.clients.stopping }

// FaultsEnded reports whether the clients should stop, or have turned to the steps under load.
// Concurrent steps should end then, because later steps assume a system that is otherwise left
// alone.
func (h *Handle) FaultsEnded() bool {
	return h.player.clients.stopping || h.player.clients.isLoadReduced
}

// ClientsStopping reports whether the steps under load have ended too.
func (h *Handle) ClientsStopping() bool { return h.player.clients.stopping }

// StopClients stops the clients before the end of the phase Healed, and waits for them. The run
// fails if they do not stop in time.
func (h *Handle) StopClients() { _ = h.player.clients.drain() }

// SuspendClients keeps the clients from beginning operations, other than probes, until resume is
// called. Unlike the other methods, both are for a proc that may block, as that of StepRun.Perform.
func (h *Handle) SuspendClients() (resume func()) {
	p := h.player
	p.env.Locked(func() { p.clients.suspended = true })
	return func() { p.env.Locked(func() { p.clients.suspended = false }) }
}

// Health returns the model of the nodes' health in the run so far. Every check of progress must take its
// excuses from that model.
func (h *Handle) Health() *health.Model { return h.player.judge.health() }

// CurrentHealth returns the present period of that model's grade health.Serious, without the system's own
// excuses. It is cheap enough for each poll. t must be the tolerance that the system declares.
func (h *Handle) CurrentHealth(t health.Tolerance) *health.Period {
	return h.player.judge.currentHealth(t)
}

// ResumeClients is for a step of a simulated system that loses data by design, before or after
// that. The recorded clients follow the changes of regions again, with new keys, until stop is
// called. Their operations are checked against the workload's model with the rest of the history. A
// system's own check of the history covers them only if it runs afterwards. It may be called again
// after stop.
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
// the step. The system must implement target.Upgrades. If it does not serve meanwhile, Upgrade
// fails the run and returns ErrViolated.
func (h *Handle) Upgrade(step *StepRun) error {
	return h.player.injector.finishUpgrade(step.position, len(step.Schedule))
}

// Violate fails the run. If v.At is 0, the violation occurs at the current time.
func (h *Handle) Violate(v *checker.Violation) { h.player.verdict.add(v) }

// Probe is for the phase Quiet. It sends each kind of request of the workloads through each node
// and to each shard, as the run does after its final reads, and repeats those that fail. The
// requests are recorded. Those of key-value workloads use new keys, so the system may have lost
// their data by design. The result is that of a check.
func (h *Handle) Probe() error { return h.player.judge.probeQuietSystem() }

// LeaderRotation declares the step leader-rotation, for a system that chooses its place in the phase
// Quiet. It must follow the comparison of the replicas, and precede any restart of a node.
func (h *Handle) LeaderRotation() StepKind { return h.player.rotationKind() }

// PowerLoss is like LeaderRotation, for the step power-loss. It must follow leader-rotation and the
// checks of the nodes' memory, and precede any step that loses data by design.
func (h *Handle) PowerLoss() StepKind { return h.player.powerLossKind() }

// Overwrite declares that a check is about to change a key without recording that in the history.
// The steps of the ending no longer read the key.
func (h *Handle) Overwrite(key string) {
	if cl := h.player.clients; h.Keys().Has(key) && !slices.Contains(cl.overwrittenKeys, key) {
		cl.overwrittenKeys = append(cl.overwrittenKeys, key)
	}
}

// JudgeAvailability checks the availability in the run so far, and reports a violation. It is for a
// check that repeats the requests of Availability.Histories, and must not be called from a proc.
func (h *Handle) JudgeAvailability() availability.Result { return h.player.judge.checkSoFar() }

// Violated reports whether the run has a violation so far.
func (h *Handle) Violated() bool { return h.player.verdict.violated() }

// Warn adds warnings to the summary, about anything that the verdict does not cover.
func (h *Handle) Warn(warnings ...string) { h.player.verdict.warn(warnings...) }

// AddGap records something that the run could not test.
func (h *Handle) AddGap(g runs.Gap) { h.player.verdict.addGap(g) }

// End skips the rest of the run once the current check or step has returned, up to the phase
// Stopped. It is for a system that does not serve, whose further checks would only time out.
func (h *Handle) End() { h.player.ended = true }

// EndStartFaults ends the faults of the plan's start, for a system that has started in the phase
// Start but has more to do in it. They otherwise end when the fault phase begins.
func (h *Handle) EndStartFaults() { h.player.record.messages.EndStart(h.player.env.Now()) }
