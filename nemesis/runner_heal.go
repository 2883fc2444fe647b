package nemesis

import (
	"time"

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

// HealAll undoes all faults. It disarms failpoints, restores links and disks, releases held
// messages and work, resumes paused nodes, restarts nodes that are down, adds replacements for
// departing and lost stores, and takes every region out of its joint configuration. Finally it
// waits until all disk corruption is detected and repaired. Steps for which the target lacks the
// capability are skipped. HealAll is idempotent, and continues after a step fails.
func HealAll(p world.Proc, t Target) (Evidence, error) {
	// First end the faults of links, disks and processes, which needs no response from the cluster.
	evidence := Evidence{hits: callOptional(t, FailpointControl.Disarm)}
	healNetwork(t)
	if h, ok := As[HeldMessages](t); ok {
		h.ReleaseMessages()
	}
	if h, ok := As[HeldWork](t); ok {
		h.ReleaseWork()
	}
	if q, ok := As[LinkQuality](t); ok {
		for _, f := range allVariants {
			q.RestoreLinks(f.Name)
		}
	}
	evidence = evidence.merge(endDelays(t))
	if a, ok := As[TargetedCrashes](t); ok {
		a.EndTargetedCrashes()
	}
	if e, ok := As[FileErrors](t); ok {
		e.EndFileErrors()
	}
	if a, ok := As[TargetedCommands](t); ok {
		a.EndTargetedCommands()
	}
	if c, ok := As[ClientFaults](t); ok {
		for _, kind := range clientFaultKinds {
			c.HealClients(p, kind)
		}
	}
	callOptional(t, Pauses.Resume)
	if g, ok := As[GoroutinePauses](t); ok {
		g.EndGoroutinePauses()
	}
	callOptional(t, Disks.HealDisks)
	// Start PD first, because stores contact it as soon as they are up.
	up, pdErr := restart(t, pdsOf(t))
	evidence = evidence.merge(withoutEffect("pd restarted").onlyIf(len(up) > 0))
	restarted, restartErr := restartStores(t)
	serving := awaitAllServing(p, t)
	// The remaining steps send commands, which can succeed now that all nodes are connected.
	destroyed, destroyErr := destroyWiped(t)
	replaced, replaceErr := decommissionLost(p, t, healAllTimeout)
	allowed, allowErr := allowLeaders(p, t, healAllTimeout)
	leftJoints, leaveErr := leaveAllJoints(p, t)
	repaired := repair(p, t, repairAllTimeout)
	for _, e := range []Evidence{restarted, serving, destroyed, replaced, allowed, leftJoints, repaired} {
		evidence = evidence.merge(e)
	}
	return evidence, joinErrors(pdErr, restartErr, destroyErr, replaceErr, allowErr, leaveErr, undetectedCorruption(t))
}
