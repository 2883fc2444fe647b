package invariants

import "ordeal/checker"

// registry lists the invariants in report order. To add one, write a file like removal.go and add a line
// here.
var registry = []struct {
	watch  func(*Observer)
	checks []*check
}{
	{watchLeaders, []*check{checkLeader}},
	{watchLeases, []*check{checkLease, checkPromise}},
	{watchLeaderContact, []*check{checkConfirmed}},
	{watchConfChanges, []*check{checkTransferDuringChange}},
	{watchPersistedConfChanges, []*check{checkChangePersisted}},
	{watchPromotions, []*check{checkPromoted}},
	{watchLogs, []*check{checkLogMatch, checkCommitted, checkOrder}},
	{watchDurableLogs, []*check{checkMajorityDurable}},
	{watchVotes, []*check{checkElected}},
	{watchLeaderCompleteness, []*check{checkLeaderCompleteness}},
	{watchHardStates, []*check{checkHardState}},
	{watchTombstones, []*check{checkTombstone}},
	{watchRegions, []*check{checkEpoch, checkRange, checkMembers}},
	{watchRemovals, []*check{checkRemoved}},
	{watchReportedEarly, []*check{checkReportedEarly}},
	{watchReporters, []*check{checkReporter}},
	{watchIDs, []*check{checkIDs}},
	{watchKeySpace, []*check{checkKeySpace}},
	{watchAppliedOnce, []*check{checkAppliedOnce}},
	{watchTransactions, []*check{checkOneOutcome}},
	// before watchRegionData, which records the write
	{watchReadTimestamps, []*check{checkCommitAboveReads}},
	{watchNotExecuted, []*check{checkNotExecuted}},
	{watchNothing, []*check{checkMisdirected}},
	{watchHashes, []*check{checkHashes, checkMajority}},
	{watchRegionData, []*check{checkRecovered, checkSnapshot, checkLiveData}},
	{watchGarbage, []*check{checkGarbageInvisible, checkGarbageComplete}},
	{watchRegionStates, []*check{checkState}},
	{watchQueues, []*check{checkQueues}},
	{watchLongLogs, nil}, // reported as checkQueues
	{watchQuarantines, []*check{checkIntact, checkRepaired}},
	{watchAdminReplies, []*check{checkAdminReply}},
	{watchIsolatedLeaders, []*check{checkIsolatedLeader}},
	{watchLeaderless, []*check{checkLeaderless}},
	{watchStalledWrites, []*check{checkStalledWrites}},
	{watchStaleHibernation, []*check{checkStaleHibernation}},
	{trackMerges, nil},
	{watchMergeLogs, []*check{checkMergeLog}},
	{watchMergeEnds, []*check{checkMergeEnds}},
	{watchStaleViews, []*check{checkStaleView}},
	{watchMergeHistory, []*check{checkMergeHistory}},
	{watchMemory, []*check{checkMemoryMatchesDisk, checkLeftoverData}},
	{watchReads, []*check{checkReadIndex, checkOwnTerm}},
	{watchPDRequests, []*check{checkRequestID}},
	{watchStaleWaiters, []*check{checkStaleWaiters}},
}

// watchNothing is the watcher for invariants that are checked only on request.
func watchNothing(*Observer) {}

// check is an invariant together with its index in an Observer's counters.
type check struct {
	checker.Property
	index int
}

// numChecks is the number of declared invariants.
var numChecks int

// newCheck declares an invariant. title names a violation, and text states the guarantee.
func newCheck(title, text string) *check {
	numChecks++
	return &check{checker.Property{Title: title, Text: text}, numChecks - 1}
}

// markSecondary marks the invariant as secondary. A secondary invariant can also be violated as a
// side effect of any bug that prevents recovery.
func (c *check) markSecondary() *check {
	c.Follows = true
	return c
}
