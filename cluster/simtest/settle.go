package simtest

import (
	"fmt"
	"maps"
	"slices"
	"time"

	clustersim "ordeal/cluster/sim"
	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/pd"
	"ordeal/world"
)

var (
	checkSettles = phaseCheck("cluster does not become quiescent",
		"After all faults have healed, every region has a leader and all of its replicas, and the replicas catch up.")
	checkStarts = phaseCheck("cluster does not start",
		"A cluster bootstraps even if responses are lost.").countedAs(checkSettles)
)

var checkPDIdle = phaseCheck("PD does not become idle",
	"After all faults have healed, PD's view is correct and PD stops scheduling.")

var checkStoreRemoval = phaseCheck("store removal does not finish",
	"A store stays offline until its peers have moved, and then becomes a tombstone.").countedAs(checkSettles)

var checkSizes = phaseCheck("region size does not converge",
	"Oversized regions are split and undersized regions are merged until none remains.").countedAs(checkSettles)

// operatorsShownMax is the number of recent PD operators that a failure message lists.
const operatorsShownMax = 4

// removalMax is how long a healed cluster may take to move all replicas off the stores that are
// being removed, excluding the time for snapshots.
const removalMax = 120 * time.Second

// quiescence checks that a healed cluster comes to rest: that repairs, removals, splits, merges and
// PD's operators all end, and that the replicas then agree. Most phases assume such a cluster.
type quiescence struct{ script }

// settleAndCompare waits until the cluster is quiescent and compares its replicas.
//
// The comparison covers the data of the regions and of PD's members, each node's memory against its
// disk, and the repair of damaged disks. Finally, no request may remain pending in a store or in
// PD. Phases that disturb the cluster for long call settleAndCompare again.
func (q *quiescence) settleAndCompare() {
	q.handle.ReportProgress()
	limit := settleTimeout + q.snapshotTime()
	q.repairDamage(limit)

	left := limit
	if settled := q.awaitScheduling(); !settled {
		left = 0 // the limit has already been exceeded
	}
	q.countChecks(checkSettles, len(q.cluster.Regions()))
	if q.cluster.WaitQuiescent(left) != "" {
		q.violate(checkSettles, "the cluster is not quiescent %v"+harness.AfterHealing+": %s",
			limit, q.cluster.ExplainQuiescence())
	}

	q.observer.inv.CheckHashes(q.cluster.Replicas())
	q.observer.comparePDMembers(q.cluster)
	q.cluster.CompareMemory(true /* all */)
	for _, d := range q.cluster.Damages() {
		q.observer.inv.CheckRepaired(d.Store, d.Description, d.Undetected)
		if d.Lost {
			delete(q.observer.waiting, d.Store) // its machine may have been removed from the cluster too
		}
	}
	q.checkNoPendingRequests()
}

// repairDamage waits up to limit for the damaged replicas to receive their snapshots, and then
// repairs the damage that no store has noticed.
func (q *quiescence) repairDamage(limit time.Duration) {
	awaitsSnapshot := func(d nemesis.Damage) bool { return d.AwaitingSnapshot }
	q.poll(limit, idlePollInterval, func() bool { return !slices.ContainsFunc(q.cluster.Damages(), awaitsSnapshot) })

	undetected := func(d nemesis.Damage) bool { return len(d.Undetected) > 0 }
	if slices.ContainsFunc(q.cluster.Damages(), undetected) {
		q.do("repair", drainTimeout, func(p world.Proc) { q.must(nemesis.Repair(p, q.cluster), "healing") })
	}
}

// awaitScheduling waits until store removals, PD's operators, and splits and merges have ended, in
// that order. It returns false as soon as one of them has exceeded its time limit.
func (q *quiescence) awaitScheduling() bool {
	if removed := q.awaitRemovedStores(); !removed {
		return false
	}
	if idle := q.awaitPDIdle(); !idle {
		return false
	}
	return q.awaitSizes()
}

// checkNoPendingRequests checks that the stores and PD complete or drop their last requests. All
// clients must have finished.
func (q *quiescence) checkNoPendingRequests() {
	storeHasPending := func() bool {
		counts := slices.Sorted(maps.Values(q.observer.waiting))
		return slices.ContainsFunc(counts, func(n uint64) bool { return n > 0 })
	}
	pdHasPending := func() bool {
		return slices.ContainsFunc(q.cluster.PDs(), func(n world.NodeID) bool { return q.w.PendingRequests(n) > 0 })
	}
	q.handle.WaitWhile(func() bool { return storeHasPending() || pdHasPending() }, responseTimeout)

	for _, n := range slices.Sorted(maps.Keys(q.observer.waiting)) {
		q.observer.inv.CheckQueue(n, "client requests that never complete", q.observer.waiting[n], 0)
	}
	for _, n := range q.cluster.PDs() {
		q.observer.inv.CheckQueue(n, "unanswered requests to PD", uint64(q.w.PendingRequests(n)), 0)
	}
}

// awaitRemovedStores waits until the stores that are being removed are empty tombstones.
func (q *quiescence) awaitRemovedStores() bool {
	longest := removalMax
	limit := func() time.Duration {
		longest = max(longest, removalMax+q.snapshotTime()) // PD learns the region sizes over time
		return longest
	}
	return q.awaitResolved(checkStoreRemoval, limit, q.cluster.UnfinishedRemovals)
}

// awaitSizes waits until no region remains to be measured, split or merged. In a run with many
// regions, the hibernation check covers this instead.
func (q *quiescence) awaitSizes() bool {
	if q.cfg.Regions > knobs.ManyRegions {
		return true
	}
	limit := func() time.Duration { return settleTimeout }
	return q.awaitResolved(checkSizes, limit, q.cluster.UnfinishedSizeChecks)
}

// awaitPDIdle waits until PD's view is correct and PD has stopped scheduling, and reports whether
// that happened in time. Schedulers that undo each other's moves would never stop. Once PD is idle,
// the stores must be balanced to within one move. PD may pause while it waits for heartbeats, so
// only the total time is limited. The check is skipped with thousands of regions, where it would
// take too long.
func (q *quiescence) awaitPDIdle() bool {
	if q.cfg.Regions > knobs.ManyRegions {
		return true
	}
	q.countChecks(checkPDIdle, 1)
	limit := idleMax + q.snapshotTime()
	end := q.w.Now().Add(limit)
	var idle time.Duration // how long PD has been idle
	var started uint64     // the number of operators that are accounted for
	// lastTicks is the number of PD's scheduling rounds when the idle period began.
	lastTicks := q.cluster.PD().Counters().ScheduleTicks
	for idle < idleFor {
		m := q.cluster.PD()
		why := q.cluster.PDViewDiff()
		if why == "" && m.Counters().OperatorsStarted != started {
			started = m.Counters().OperatorsStarted
			why = "PD keeps scheduling operators" + describeRecentOperators(m)
		}
		if why == "" {
			why = q.remainingPDWork(m)
		}

		idle += idlePollInterval
		ticks := m.Counters().ScheduleTicks
		// A PD that does nothing at all would look idle too.
		if why == "" && idle >= idleFor && ticks == lastTicks {
			why = "PD's schedulers have stopped running"
		}
		if why != "" {
			idle = 0
			lastTicks = ticks
		}

		if q.w.Now() >= end {
			q.violate(checkPDIdle, "PD is not idle %v"+harness.AfterHealing+": %s", limit, why)
			return false
		}
		q.handle.ReportProgress()
		q.w.Run(q.w.Now().Add(idlePollInterval))
	}
	return true
}

// describeRecentOperators describes the operators that have ended last, each after a semicolon.
func describeRecentOperators(m *pd.Member) (text string) {
	ends := m.History()
	for _, e := range ends[max(0, len(ends)-operatorsShownMax):] {
		text += fmt.Sprintf("; %v, started at %.3f s and %s at %.3f s",
			e.Operator, e.Operator.Start.Seconds(), e.Outcome, e.At.Seconds())
		if e.Reason != "" {
			text += " because " + e.Reason
		}
	}
	return text
}

// remainingPDWork describes work that m is doing or should be doing, or returns "".
func (q *quiescence) remainingPDWork(m *pd.Member) string {
	if running := m.Operators(); len(running) > 0 {
		return "an operator is running: " + running[0].String()
	}
	labels := q.knobs.PD.Rules.LocationLabels
	if why := clustersim.PoorlyIsolated(m, labels); why != "" {
		return why
	}
	if uneven := clustersim.Unbalanced(m, balanceTolerancePercent, labels); uneven != "" {
		return "stores are unbalanced: " + uneven
	}
	return ""
}

// balanceTolerancePercent is the allowed difference between stores, as a percentage of the mean, in
// addition to the effect of one move.
const balanceTolerancePercent = 10
