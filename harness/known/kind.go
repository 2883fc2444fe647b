package known

import (
	"slices"

	"ordeal/checker/anomaly"
)

// Kinds of failure that the harness itself reports in Summary.Kind. Any other kind is the title of
// the violated checker.Property or, for a panic, its runs.PanicSite.
const (
	// KindNoRecovery is an outage that the clients observe after the faults were healed.
	KindNoRecovery = "the system does not recover"
	// KindFailedStart is a node that keeps exiting, or does not become ready after a restart.
	KindFailedStart = "a node failed to start"
	// KindNotServing is a node of a healed system that does not respond, or has incomplete replicas.
	KindNotServing = "a node does not serve"
	// KindFailedHealing is an error of the system while the faults are being undone.
	KindFailedHealing = "healing failed"
	// KindUnfinishedUpgrade is a rolling upgrade that cannot be completed in a healed system.
	KindUnfinishedUpgrade = "the upgrade did not finish"
	// KindFailedCall is an error of a call that a step has made, and that a healthy system accepts.
	KindFailedCall = "a call of a step failed"
	// KindDiverged is a permanent difference between replicas that have applied the same writes.
	KindDiverged = "replicas diverged"
	// KindLagging is a replica that has stopped applying writes.
	KindLagging = "replica does not catch up"
	// KindDiffering is a lasting difference between replicas, one of which may merely lag.
	KindDiffering = "replicas differ"
	// KindVanished is the loss of a whole object, such as a stream or a consumer.
	KindVanished = "created object vanished"
	// KindUnclassified is a failure that a system's own code has reported without naming a check.
	KindUnclassified = "unclassified failure"
	// KindNotStarted is a system that never became ready.
	KindNotStarted = "the system did not start"
	// KindInvalidSetup is a system whose setup, such as its client, does not work without faults.
	KindInvalidSetup = "invalid test setup"
	// KindNoOperations is a run in which every operation failed or timed out.
	KindNoOperations = "no client operation succeeded"
	// KindFewOperations is a run in which almost all writes failed, or almost all reads.
	KindFewOperations = "almost no operation succeeded"
	// KindNoFaults is a search in which no fault had any effect.
	KindNoFaults = "no fault took effect"
	// KindNoUpgrade is a search that was meant to test an upgrade, but only ran the old version.
	KindNoUpgrade = "no node was upgraded"
	// KindUnchecked is a run that has skipped one of its checks, or has cut it short.
	KindUnchecked = "a check did not finish"
	// KindGap is a run that could not test a part of the system, which its verdict names.
	KindGap = "not everything could be tested"
	// KindUndecided is a history that a checker could not decide.
	KindUndecided = "the checker could not reach a verdict"
	// KindUnsupported is a run that has ended because a process used a feature that cannot be simulated.
	KindUnsupported = "unsupported in simulated time"
	// KindInternal is an error of Ordeal itself, such as a panic in the harness.
	KindInternal = "internal error in the harness"
	// KindUnfinished is a run that is still in progress, or whose process ended before the verdict.
	KindUnfinished = "the run has not finished"
)

// isUnrecovered reports whether a kind means that a healed system has not returned to normal. One
// defect, such as a node that keeps exiting, may show as any of these kinds.
func isUnrecovered(kind string) bool {
	return slices.Contains([]string{
		KindNoRecovery, KindFailedStart, KindNotServing, KindFailedHealing, KindUnfinishedUpgrade, KindFailedCall,
	}, kind)
}

// Alike reports whether two symptoms, or two names of checks, may stand for one failure in
// different runs. That holds if they are equal, for any two kinds of failure to recover, and for a lost write or
// a stale read whose history does not show which it is.
func Alike(a, b string) bool {
	mayBe := func(a, b string) bool {
		return a == anomaly.LostOrStale && (b == anomaly.LostWrite || b == anomaly.StaleRead)
	}
	return a == b || (isUnrecovered(a) && isUnrecovered(b)) || mayBe(a, b) || mayBe(b, a)
}
