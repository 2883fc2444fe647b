package nemesis

import (
	"time"

	"ordeal/nemesis/target"
	"ordeal/world"
)

// Timeouts of the steps of healing that need the cluster to respond, and the pause between
// attempts. A single heal gives up early, because other faults may be active. HealAll waits long
// enough for regions and PD to elect leaders.
const (
	healTimeout    = time.Second
	healAllTimeout = 10 * time.Second
	healPause      = 200 * time.Millisecond
)

// HealAll undoes the remaining effects in a table, and then repairs the cluster. It corrects
// the wall clocks, starts the nodes that are still down, and calls [Restore]. Steps for which the target
// lacks the capability are skipped. HealAll is idempotent, and continues after a step fails.
func HealAll(p world.Proc, t target.Target, tb *Table) (Evidence, error) {
	tb.EndAll(p) // the repairs below repeat whatever has failed
	if processes, ok := target.As[target.Processes](t); ok {
		processes.RestartSurvivors()
	}
	// Start PD first, because stores contact it as soon as they are up.
	evidence, pdErr := tb.startUnheld(pdsOf(t))
	restarted, restartErr := tb.startUnheld(storesOf(t))
	serving := awaitAllServing(p, t, tb)
	// The remaining steps send commands, which can succeed now that all nodes are connected.
	restored, restoreErr := Restore(p, t, tb.everEvicted())
	return evidence.merge(restarted).merge(serving).merge(restored), joinErrors(pdErr, restartErr, restoreErr)
}

// Restore repeats the commands with which faults end, on a cluster whose nodes are up and connected. It
// adds replacements for departing and lost stores, ends the evictions of leaders from the given stores,
// and takes every region out of its joint configuration. Finally it waits until all disk corruption is
// detected and repaired.
func Restore(p world.Proc, t target.Target, evicted []world.NodeID) (Evidence, error) {
	destroyed, destroyErr := destroyWiped(t)
	replaced, replaceErr := decommissionLost(p, t, healAllTimeout)
	allowed, allowErr := allowLeaders(p, t, evicted, healAllTimeout)
	leftJoints, leaveErr := leaveAllJoints(p, t)
	repaired := repair(p, t, repairAllTimeout)
	evidence := destroyed.merge(replaced).merge(allowed).merge(leftJoints).merge(repaired)
	return evidence, joinErrors(destroyErr, replaceErr, allowErr, leaveErr, undetectedCorruption(t))
}
