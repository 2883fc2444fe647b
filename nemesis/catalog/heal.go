package catalog

import (
	"time"

	"ordeal/nemesis/fault"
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

// Restore repeats the commands with which faults end, on a cluster whose nodes are up and connected. It
// adds replacements for departing and lost stores, ends the evictions of leaders from the given stores,
// and takes every region out of its joint configuration. Finally it waits until all disk corruption is
// detected and repaired.
func Restore(p world.Proc, t target.Target, evicted []world.NodeID) (fault.Evidence, error) {
	destroyed, destroyErr := destroyWiped(t)
	replaced, replaceErr := decommissionLost(p, t, healAllTimeout)
	allowed, allowErr := allowLeaders(p, t, evicted, healAllTimeout)
	leftJoints, leaveErr := leaveAllJoints(p, t)
	repaired := repair(p, t, repairAllTimeout)
	evidence := destroyed.Merge(replaced).Merge(allowed).Merge(leftJoints).Merge(repaired)
	return evidence, fault.JoinErrors(destroyErr, replaceErr, allowErr, leaveErr, undetectedCorruption(t))
}
