package nemesis

import (
	"slices"
	"time"

	"ordeal/world"
)

// servingTimeout is the time to wait for a restarted node to serve, both within a fault and after
// HealAll, and servingPoll is the polling interval. Java programs take ten seconds to start on a
// busy machine.
const (
	servingTimeout = 20 * time.Second
	servingPoll    = 50 * time.Millisecond
)

// awaitServing waits until a restarted node is serving, and returns false on timeout. If the target
// does not implement Serving, it waits for the usual startup time.
func awaitServing(p world.Proc, t Target, n world.NodeID) bool {
	s, ok := As[Serving](t)
	if !ok {
		p.Sleep(timeScaleOf(t).scale(restartUp))
		return true
	}
	return waitUntil(p, servingTimeout, servingPoll, func() bool { return s.Serves(p, n) })
}

// Before all nodes of a real system lose power, the nemesis waits up to workloadWaitTimeout for the
// system to serve, and then lets it run for workloadDuration. A system with no recent writes has
// nothing to lose.
const (
	workloadWaitTimeout = 5 * time.Second
	workloadDuration    = 500 * time.Millisecond
)

// awaitWorkload lets the clients of a real system write before a blackout, and dates the fault to
// the end of that wait.
func awaitWorkload(p world.Proc, t Target) {
	if !isPaced(t) {
		return
	}
	// Stores that are down stay down meanwhile, and without a majority the others cannot serve.
	up := upOnly(t, storesOf(t))
	if 2*len(up) <= len(storesOf(t)) {
		return
	}
	s, ok := As[Serving](t)
	idle := func(n world.NodeID) bool { return ok && !s.Serves(p, n) }
	waitUntil(p, workloadWaitTimeout, servingPoll, func() bool { return !slices.ContainsFunc(up, idle) })
	p.Sleep(workloadDuration)
	markBegin(p)
}

// firstNotServing returns the first store that is down or known not to be serving, or 0.
func firstNotServing(p world.Proc, t Target) world.NodeID {
	s, ok := As[Serving](t)
	for _, n := range storesOf(t) {
		if !t.Up(n) || ok && !s.Serves(p, n) {
			return n
		}
	}
	return 0
}

// restartPauseMax bounds the pause between the restarts of awaitAllServing, which doubles each time.
// The starts of a store that keeps exiting would otherwise cost more than the rest of the run.
const restartPauseMax = 2 * time.Second

// awaitAllServing waits until all stores are serving, and restarts any that exit meanwhile, because
// a process may only now notice a disk fault. A store that never recovers is not an error here; the
// clients and checkers detect that.
func awaitAllServing(p world.Proc, t Target) (evidence Evidence) {
	if !has[Serving](t) {
		return evidence
	}
	pause := servingPoll
	nextRestart := p.Now()
	for end := p.Now().Add(servingTimeout); firstNotServing(p, t) != 0; p.Sleep(servingPoll) {
		if p.Now() >= end {
			name := NameOf(t, firstNotServing(p, t))
			return evidence.merge(withoutEffect("%s is not serving after %v", name, servingTimeout))
		}
		allUp := len(upOnly(t, storesOf(t))) == len(storesOf(t))
		if allUp || p.Now() < nextRestart {
			continue
		}
		again, _ := tableOf(t, p.Now).startUnheld(storesOf(t)) // failures are retried
		evidence = evidence.merge(again)
		nextRestart = p.Now().Add(pause)
		pause = min(2*pause, restartPauseMax)
	}
	return evidence
}
