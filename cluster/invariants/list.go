package invariants

import "ordeal/checker"

// all are the invariants, in the order of reports. To add one, write a file like removal.go and a line here.
var all = []struct {
	watch  func(*Observer)
	checks []*check
}{
	{watchLeaders, []*check{checkLeader}},
	{watchLeases, []*check{checkLease, checkPromise}},
	{watchLeaderContact, []*check{checkConfirmed}},
	{watchCampaigns, []*check{checkCampaigns}},
	{watchConfChanges, []*check{checkOneChange, checkHandover}},
	{watchConfChangeQuorum, []*check{checkQuorum}},
	{watchPersistedConfChanges, []*check{checkChangeKept}},
	{watchPromotions, []*check{checkPromoted}},
	{watchLogs, []*check{checkLogMatch, checkCommitted, checkOrder}},
	{watchAppendOnly, []*check{checkAppendOnly}},
	{watchDurableLogs, []*check{checkMajorityKeeps}},
	{watchVotes, []*check{checkElected}},
	{watchInherited, []*check{checkInherited}},
	{watchHardStates, []*check{checkHardState}},
	{watchTombstones, []*check{checkTombstone}},
	{watchRegions, []*check{checkEpoch, checkRange, checkMembers}},
	{watchRemovals, []*check{checkRemoved}},
	{watchReportedEarly, []*check{checkReportedEarly}},
	{watchReporters, []*check{checkReporter}},
	{watchIDs, []*check{checkIDs}},
	{watchKeySpace, []*check{checkKeySpace}},
	{watchAppliedOnce, []*check{checkOnce}},
	{watchTransactions, []*check{checkOneEnd, checkPassedLock}},
	{watchSplits, []*check{checkBorn}},
	{watchEntryEpochs, []*check{checkEntryEpoch}},
	{watchNotExecuted, []*check{checkDenied}},
	{watchNothing, []*check{checkStray, checkRefusal}},
	{watchHashes, []*check{checkHashes, checkMajority}},
	{watchRegionData, []*check{checkFound, checkSnapshot}},
	{watchRegionStates, []*check{checkState}},
	{watchQueues, []*check{checkQueues}},
	{watchLongLogs, nil}, // they are queues
	{watchQuarantines, []*check{checkIntact, checkRepaired, checkQuarantine}},
	{watchAddressees, []*check{checkAddressee}},
	{watchAdminReplies, []*check{checkAnswered}},
	{watchHibernation, []*check{checkSleep}},
	{watchIsolatedLeaders, []*check{checkIsolatedLeader}},
	{watchLeaderless, []*check{checkLeaderless}},
	{watchStalledLeaders, []*check{checkStuck}}, // it says more than the next, which fails at the same look
	{watchStalledWrites, []*check{checkUnserved}},
	{watchStaleHibernation, []*check{checkStaleHibernation}},
	{watchMerges, []*check{checkMerge, checkFrozen}},
	{watchMergeLogs, []*check{checkMergeLog}},
	{watchMergeEnds, []*check{checkMergeEnds}},
	{watchStaleViews, []*check{checkStaleView}},
	{watchMergeHistory, []*check{checkMergeHistory}},
	{watchMemory, []*check{checkMemoryMatchesDisk}},
	{watchReads, []*check{checkReadIndex, checkOwnTerm}},
	{watchPDRequests, []*check{checkAsked}},
	{watchStaleWaiters, []*check{checkWaits}},
}

// watchNothing is for invariants that are judged when others ask for it.
func watchNothing(*Observer) {}

// check is an invariant, by its place among the counts of an Observer.
type check struct {
	checker.Property
	place int
}

// checks is how many there are.
var checks int

// property declares an invariant. title names a violation, and text states the guarantee.
func property(title, text string) *check {
	checks++
	return &check{checker.Property{Title: title, Text: text}, checks - 1}
}

// follows says that anything may break the invariant that keeps a system from recovering.
func (c *check) follows() *check {
	c.Follows = true
	return c
}
