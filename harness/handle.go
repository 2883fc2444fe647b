package harness

import (
	"time"

	"ordeal/checker"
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

// ResumeClients is for a step of a simulated system that has lost data by design, and has recovered. The
// recorded clients follow the changes of regions again, with new keys, until stop is called. Their operations
// are checked against the workload's model with the rest of the history. A system's own check of the history
// covers them only if it runs afterwards. It may be called once.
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
// the step. The system must implement nemesis.Upgrades. If it does not serve meanwhile, Upgrade fails
// the run and returns ErrViolated.
func (h *Handle) Upgrade(step *StepRun) error {
	return h.player.injector.finishUpgrade(step.position, len(step.Schedule))
}

// Violate fails the run. If v.At is 0, the violation occurs at the current time.
func (h *Handle) Violate(v *checker.Violation) { h.player.verdict.add(v) }

// NameOutages is for a check of the system that has found it unavailable, and has then tried to read
// keys throughout the key space. It puts the unreadable ranges at the start of v's message, in the words
// of the final reads. began is the time at which the check began.
func (h *Handle) NameOutages(v *checker.Violation, began world.Time, reads workloads.FinalProgress) {
	reader := &finalReader{began: began, progress: reads, history: h.player.record.main().recs}
	if outages := findOutages([]*finalReader{reader}, keyRegionsOf(h.player.env.target)); len(outages) > 0 {
		v.Prefix("%s; ", describeOutages(outages))
		dateOutages(v, outages)
	}
}

// Violated reports whether the run has a violation so far.
func (h *Handle) Violated() bool { return h.player.verdict.violated() }

// Warn adds warnings to the summary, about anything that the verdict does not cover.
func (h *Handle) Warn(warnings ...string) { h.player.verdict.warn(warnings...) }

// End skips the rest of the run once the current check or step has returned, up to the phase Stopped.
// It is for a system that does not serve, whose further checks would only time out.
func (h *Handle) End() { h.player.ended = true }
