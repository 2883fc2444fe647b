package nemesis

import (
	"time"

	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// HealAll undoes the remaining effects in a table, and then repairs the cluster. It corrects
// the wall clocks, starts the nodes that are still down, and calls [catalog.Restore]. Steps for which the target
// lacks the capability are skipped. HealAll is idempotent, and continues after a step fails.
func HealAll(p world.Proc, t target.Target, tb *fault.Table) (fault.Evidence, error) {
	tb.EndAll(p) // the repairs below repeat whatever has failed
	if processes, ok := target.As[target.Processes](t); ok {
		processes.RestartSurvivors()
	}
	// Start PD first, because stores contact it as soon as they are up.
	evidence, pdErr := tb.Start(target.PDsOf(t))
	restarted, restartErr := tb.Start(target.StoresOf(t))
	serving := awaitAllServing(p, t, tb)
	// The remaining steps send commands, which can succeed now that all nodes are connected.
	restored, restoreErr := catalog.Restore(p, t, tb.Evicted())
	return evidence.Merge(restarted).Merge(serving).Merge(restored), fault.JoinErrors(pdErr, restartErr, restoreErr)
}

// restartPauseMax bounds the pause between the restarts of awaitAllServing, which doubles each time.
// The starts of a store that keeps exiting would otherwise cost more than the rest of the run.
const restartPauseMax = 2 * time.Second

// awaitAllServing waits until all stores are serving, and restarts any that exit meanwhile, because
// a process may only now notice a disk fault. A store that never recovers is not an error here; the
// clients and checkers detect that.
func awaitAllServing(p world.Proc, t target.Target, tb *fault.Table) (evidence fault.Evidence) {
	if !target.Has[target.Processes](t) {
		return evidence
	}
	pause := catalog.ServingPoll
	nextRestart := p.Now()
	for end := p.Now().Add(catalog.ServingTimeout); catalog.FirstNotServing(p, t) != 0; p.Sleep(catalog.ServingPoll) {
		if p.Now() >= end {
			name := target.NameOf(t, catalog.FirstNotServing(p, t))
			return evidence.Merge(fault.WithoutEffect("%s is not serving after %v", name, catalog.ServingTimeout))
		}
		allUp := len(target.UpOnly(t, target.StoresOf(t))) == len(target.StoresOf(t))
		if allUp || p.Now() < nextRestart {
			continue
		}
		again, _ := tb.Start(target.StoresOf(t)) // failures are retried
		evidence = evidence.Merge(again)
		nextRestart = p.Now().Add(pause)
		pause = min(2*pause, restartPauseMax)
	}
	return evidence
}
