package invariants

import "ordeal/checker"

// registry lists the invariants in report order. To add one, write a file like removal.go and add a
// line here. The order is also that of the subscribers to each event.
var registry = []struct {
	// watch subscribes to the events of a new Observer.
	watch func(*Observer)
	// checks lists the invariants that the row adds to the report.
	checks []*check
}{
	{watch: watchLeaders, checks: []*check{checkLeader}},
	{watch: watchLeases, checks: []*check{checkLease, checkPromise}},
	{watch: watchLeaderContact, checks: []*check{checkConfirmed}},
	{watch: watchConfChanges, checks: []*check{checkTransferDuringChange}},
	{watch: watchPersistedConfChanges, checks: []*check{checkChangePersisted}},
	{watch: watchPromotions, checks: []*check{checkPromoted}},
	{watch: watchLogs, checks: []*check{checkLogMatch, checkCommitted, checkOrder}},
	{watch: watchDurableLogs, checks: []*check{checkMajorityDurable}},
	{watch: trackDisks},
	{watch: watchMessages, checks: []*check{checkSentEarly}},
	{watch: watchLeaderCompleteness, checks: []*check{checkLeaderCompleteness}},
	{watch: watchHardStates, checks: []*check{checkHardState}},
	{watch: watchTombstones, checks: []*check{checkTombstone}},
	{watch: watchRegions, checks: []*check{checkEpoch, checkRange, checkMembers}},
	{watch: watchRemovals, checks: []*check{checkRemoved}},
	{watch: watchSecondVoters, checks: []*check{checkSecondVoter}},
	{watch: watchReporters, checks: []*check{checkReporter}},
	{watch: watchIDs, checks: []*check{checkIDs}},
	{watch: watchKeySpace, checks: []*check{checkKeySpace}},
	{watch: watchAppliedOnce, checks: []*check{checkAppliedOnce}},
	{watch: watchTransactions, checks: []*check{checkOneOutcome}},
	{watch: watchPrimaries, checks: []*check{checkPrimaryDecides}},
	// This row must precede watchRegionData, which records the write.
	{watch: watchReadTimestamps, checks: []*check{checkCommitAboveReads}},
	{watch: watchPessimisticLocks, checks: []*check{checkLockConflict}},
	{watch: watchBrokenKeys, checks: []*check{checkKeyIntact}},
	{watch: watchNotExecuted, checks: []*check{checkNotExecuted}},
	{watch: watchNothing, checks: []*check{checkMisdirected}},
	{watch: watchHashes, checks: []*check{checkHashes, checkMajority}},
	{watch: watchRegionData, checks: []*check{checkRecovered, checkSnapshot, checkLiveData}},
	{watch: watchGarbage, checks: []*check{checkGarbageInvisible, checkGarbageComplete}},
	{watch: watchRegionStates, checks: []*check{checkState}},
	{watch: watchBatches, checks: []*check{checkAtomic}},
	{watch: watchCrashStates, checks: []*check{checkCrashStateLoads}},
	{watch: watchQueues, checks: []*check{checkQueues}},
	{watch: watchLongLogs}, // reported as checkQueues
	{watch: watchQuarantines, checks: []*check{checkIntact, checkRepaired}},
	{watch: watchAdminReplies, checks: []*check{checkAdminReply}},
	{watch: watchIsolatedLeaders, checks: []*check{checkIsolatedLeader}},
	{watch: watchLeaderless, checks: []*check{checkLeaderless}},
	{watch: watchStalledWrites, checks: []*check{checkStalledWrites}},
	{watch: watchStaleHibernation, checks: []*check{checkStaleHibernation}},
	{watch: trackMerges},
	{watch: watchMergeLogs, checks: []*check{checkMergeLog}},
	{watch: watchMergeEnds, checks: []*check{checkMergeEnds}},
	{watch: watchStaleViews, checks: []*check{checkStaleView}},
	{watch: watchMergeHistory, checks: []*check{checkMergeHistory}},
	{watch: watchMemory, checks: []*check{checkMemoryMatchesDisk, checkLeftoverData}},
	{watch: watchAudits, checks: []*check{checkSelfConsistent}},
	{watch: watchReads, checks: []*check{checkReadIndex, checkOwnTerm}},
	{watch: watchPDRequests, checks: []*check{checkRequestID}},
	{watch: watchPDPolling, checks: []*check{checkPDPolling}},
	{watch: watchStaleWaiters, checks: []*check{checkStaleWaiters}},
	{watch: watchResponses, checks: []*check{checkResponse}},
	{watch: watchTurnWork, checks: []*check{checkTurnWork}},
	{watch: watchPreconditions, checks: []*check{
		checkProposal, checkEntryEffect, checkMergeMessage, checkTransfer, checkDestruction, checkHibernation,
		checkReadable, checkRequest, checkRetryable, checkMessage, checkGarbageScan, checkRecoveryStep,
	}},
}

// watchNothing is the watcher for invariants that are checked only on request.
func watchNothing(*Observer) {}

// check is an invariant together with its index in an Observer's counters.
type check struct {
	checker.Property
	// index is the position in Observer.checkCounts.
	index int
}

// numChecks is the number of declared invariants.
var numChecks int

// newCheck declares an invariant. title names a violation, and text states the guarantee.
func newCheck(title, text string) *check {
	c := &check{Property: checker.Property{Title: title, Text: text}, index: numChecks}
	numChecks++
	return c
}

// markSecondary marks the invariant as secondary. A secondary invariant can also be violated as a
// side effect of any bug that prevents recovery.
func (c *check) markSecondary() *check {
	c.Follows = true
	return c
}
