package nemesis

import (
	"slices"

	"ordeal/world"
)

// On a Concurrent target, each fault is injected and healed by a proc of its own, so it can begin or
// end during any other. Only the injections within one lane wait for each other, in the order of the
// schedule. A heal never waits.

// Concurrent is implemented by targets whose capabilities may be called by several procs at once.
type Concurrent interface {
	// Go starts f in a new proc, and returns without waiting for it.
	Go(f func(world.Proc))
}

var needConcurrency = processOnly(requirementOf[Concurrent]("concurrent faults"))

const (
	// noLane is the lane of the faults that never wait.
	noLane = ""
	// replicasLane is the lane of the faults that remove or damage replicas. Each first checks that
	// enough others are intact. Two at once could both pass that check, and destroy a majority.
	replicasLane = "replicas"
)

// laneOf returns the lane of a fault. That is usually its family, which keeps a repetition or the
// steps of an upgrade in order.
func laneOf(f Fault) string {
	if traitsOf(f)&(changesReplicas|losesReplicas) != 0 {
		return replicasLane
	}
	switch f.(type) {
	case When:
		if VariantOf(f) != upgrades.Name {
			return noLane // it would miss its moment
		}
	case adminCommand, PauseGoroutine:
		return Text(f) // different commands and pauses may overlap
	}
	return VariantOf(f)
}

// queuedFault is a fault that waits for its lane.
type queuedFault struct {
	row *row
	// inject injects or skips the fault, and reports whether it remains active.
	inject func(world.Proc) (lasts bool)
}

// enqueue runs a fault in a new proc as soon as its lane is free. The queue holds each entry of the
// schedule at most once.
func (r *runner) enqueue(q queuedFault) {
	r.queued = append(r.queued, q)
	r.dispatch()
}

// dispatch starts the first queued fault of each free lane. It must be called after each injection
// and each heal.
func (r *runner) dispatch() {
	var blocked []queuedFault
	for _, q := range r.queued {
		lane := laneOf(q.row.Fault)
		if !r.isFree(lane) {
			blocked = append(blocked, q)
			continue
		}
		r.busyLanes[lane] = true
		r.injecting++
		capability[Concurrent](r.t).Go(func(p world.Proc) { r.runQueued(p, q, lane) })
	}
	r.queued = blocked
}

// isFree reports whether a fault of the lane may begin. A heal that is due comes first, so that
// a node is up again before the next fault of a repetition.
func (r *runner) isFree(lane string) bool {
	isEnding := func(a activeFault) bool { return a.due <= r.p.Now() && laneOf(a.row.Fault) == lane }
	return lane == noLane || !r.busyLanes[lane] && !slices.ContainsFunc(r.active, isEnding)
}

// runQueued is the body of a fault's proc.
func (r *runner) runQueued(p world.Proc, q queuedFault, lane string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	lasts := q.inject(p)
	delete(r.busyLanes, lane)
	r.dispatch()
	if lasts {
		r.healLater(p, q.row)
		r.dispatch()
	}
	r.injecting--
}

// healLater sleeps for the duration of a fault that has just been injected, and then heals it.
func (r *runner) healLater(p world.Proc, w *row) {
	duration := min(w.For, max(0, r.deadline().Sub(p.Now())))
	due := p.Now().Add(duration - r.clock.lagAt(p.Now()))
	r.unlocked(func() {
		p.Sleep(duration)
		for r.clock.Until(due, p.Now()) > 0 {
			p.Sleep(r.clock.Until(due, p.Now()))
		}
	})
	r.heal(p, w)
}

// unlocked releases r.mu while f runs. The end of the world unwinds a blocked proc, so the lock is
// reacquired in a deferred call.
func (r *runner) unlocked(f func()) {
	r.mu.Unlock()
	defer r.mu.Lock()
	f()
}
