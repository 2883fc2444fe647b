package checks

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"ordeal/cluster/internal/names"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/target"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/world"
)

var (
	// Settles is violated by a cluster that keeps changing, or stays incomplete, after the faults.
	Settles = state.LivenessCheck("cluster does not become quiescent",
		"After all faults have healed, every merge ends, every region has a leader and all of its replicas, "+
			"those catch up, and no removed or quarantined replica remains.")
	// Starts is violated by a new cluster that does not become ready.
	Starts = state.NewCheck("cluster does not start",
		"A cluster bootstraps even if responses are lost.")
)

var checkPDIdle = state.LivenessCheck("PD does not become idle",
	"After all faults have healed, PD's view is correct and PD stops scheduling.")

var checkReady = state.LivenessCheck("store does not report that it is ready",
	"Each store of a quiescent cluster passes the readiness probe, on which a rolling restart waits.")

var checkStoreRemoval = state.LivenessCheck("store removal does not finish",
	"A store stays offline until its peers have moved, and then becomes a tombstone.")

var checkSizes = state.LivenessCheck("region size does not converge",
	"Oversized regions are split and undersized regions are merged until none remains.")

const (
	// operatorsShownMax is the number of recent PD operators that a failure message lists.
	operatorsShownMax = 4
	// removalMax is how long a healed cluster may take to move all replicas off the stores that are
	// being removed, excluding the time for snapshots.
	removalMax = 120 * time.Second
	// idleFor is how long a healed cluster must go without an operator to count as quiescent.
	idleFor = 3 * time.Second
	// idleMax bounds the wait for such a period, excluding the time for snapshots.
	idleMax = 180 * time.Second
)

// Quiescence checks that a healed cluster comes to rest: that repairs, removals, splits, merges and
// PD's operators all end, and that the replicas then agree. Most checks assume such a cluster.
type Quiescence struct {
	state.Script
	reports *Reports
}

// SettleAndCompare waits until the cluster is quiescent and compares its replicas.
//
// The comparison covers the stores' reports, the data of the regions and of PD's members, each node's
// memory against its disk, and the repair of damaged disks. Finally, no request may remain pending
// in a store or in PD. Steps that disturb the cluster for long call SettleAndCompare again.
func (q *Quiescence) SettleAndCompare() {
	q.Handle.ReportProgress()
	limit := state.SettleTimeout + q.SnapshotTime()
	q.repairDamage(limit)

	left := limit
	if settled := q.awaitScheduling(); !settled {
		left = 0 // the limit has already been exceeded
	}
	q.CountChecks(Settles, len(q.Cluster.Regions()))
	if q.Cluster.WaitQuiescent(left) != "" {
		q.Violate(Settles, "the cluster is not quiescent %v"+harness.AfterHealing+": %s",
			limit, q.Cluster.ExplainQuiescence())
	} else {
		q.CountChecks(checkReady, 1)
		q.AwaitResolved(checkReady, func() time.Duration { return limit }, q.Cluster.UnreadyStore)
		q.UntilViolated(q.reports.AwaitTrue)
	}

	q.Observer.Invariants.CheckHashes(q.Cluster.Replicas())
	q.Observer.ComparePDMembers(q.Cluster)
	q.Cluster.CompareMemory(true /* all */)
	for _, d := range q.Cluster.Damages() {
		q.Observer.Invariants.CheckRepaired(d.Store, d.Description, d.Undetected)
		if d.Lost {
			delete(q.Observer.Waiting, d.Store) // its machine may have been removed from the cluster too
		}
	}
	q.checkNoPendingRequests()
}

// repairDamage waits up to limit for the damaged replicas to receive their snapshots, and then
// repairs the damage that no store has noticed.
func (q *Quiescence) repairDamage(limit time.Duration) {
	awaitsSnapshot := func(d target.Damage) bool { return d.AwaitingSnapshot }
	q.Poll(limit, state.IdlePollInterval, func() bool {
		return !slices.ContainsFunc(q.Cluster.Damages(), awaitsSnapshot)
	})

	undetected := func(d target.Damage) bool { return len(d.Undetected) > 0 }
	if slices.ContainsFunc(q.Cluster.Damages(), undetected) {
		q.Do("repair", state.DrainTimeout, func(p world.Proc) { q.Must(catalog.Repair(p, q.Cluster), "healing") })
	}
}

// awaitScheduling waits until store removals, PD's operators, and splits and merges have ended, in
// that order. It returns false as soon as one of them has exceeded its time limit.
func (q *Quiescence) awaitScheduling() bool {
	return q.awaitRemovedStores() && q.awaitPDIdle() && q.awaitSizes()
}

// checkNoPendingRequests checks that the stores and PD complete or drop their last requests. All
// clients must have finished.
func (q *Quiescence) checkNoPendingRequests() {
	storeHasPending := func() bool {
		counts := slices.Sorted(maps.Values(q.Observer.Waiting))
		return slices.ContainsFunc(counts, func(n uint64) bool { return n > 0 })
	}
	pdHasPending := func() bool {
		return slices.ContainsFunc(q.Cluster.PDs(), func(n world.NodeID) bool { return q.World.PendingRequests(n) > 0 })
	}
	q.Handle.WaitWhile(func() bool { return storeHasPending() || pdHasPending() }, state.ResponseTimeout)

	for _, n := range slices.Sorted(maps.Keys(q.Observer.Waiting)) {
		q.Observer.Invariants.CheckPending(n, q.Observer.Waiting[n])
	}
	for _, n := range q.Cluster.PDs() {
		q.Observer.Invariants.CheckPending(n, uint64(q.World.PendingRequests(n)))
	}
}

// awaitRemovedStores waits until the stores that are being removed are empty tombstones.
func (q *Quiescence) awaitRemovedStores() bool {
	longest := removalMax
	limit := func() time.Duration {
		longest = max(longest, removalMax+q.SnapshotTime()) // PD learns the region sizes over time
		return longest
	}
	q.CountChecks(checkStoreRemoval, len(q.Cluster.Decommissioning()))
	return q.AwaitResolved(checkStoreRemoval, limit, q.Cluster.UnfinishedRemovals)
}

// awaitSizes waits until no region remains to be measured, split or merged. In a run with many
// regions, the hibernation check covers this instead.
func (q *Quiescence) awaitSizes() bool {
	if q.Config.Regions > knobs.ManyRegions {
		return true
	}
	limit := func() time.Duration { return state.SettleTimeout }
	q.CountChecks(checkSizes, 1)
	return q.AwaitResolved(checkSizes, limit, q.Cluster.UnfinishedSizeChecks)
}

// awaitPDIdle waits until PD's view is correct and PD has stopped scheduling, and reports whether
// that happened in time. Schedulers that undo each other's moves would never stop. Once PD is idle,
// the stores must be balanced to within one move. PD may pause while it waits for heartbeats, so
// only the total time is limited. The check is skipped with thousands of regions, where it would
// take too long.
func (q *Quiescence) awaitPDIdle() bool {
	if q.Config.Regions > knobs.ManyRegions {
		return true
	}
	q.CountChecks(checkPDIdle, 1)
	limit := idleMax + q.SnapshotTime()
	end := q.World.Now().Add(limit)
	var idle time.Duration // how long PD has been idle
	var started uint64     // the number of operators that are accounted for
	// lastTicks is the number of PD's scheduling rounds when the idle period began.
	lastTicks := q.Cluster.PD().Counters().ScheduleTicks
	for idle < idleFor {
		m := q.Cluster.PD()
		why := q.Cluster.PDViewDiff()
		if why.IsEmpty() && m.Counters().OperatorsStarted != started {
			started = m.Counters().OperatorsStarted
			why = phrase.Format("PD keeps scheduling operators%s", describeRecentOperators(m))
		}
		if why.IsEmpty() {
			why = q.remainingPDWork(m)
		}

		idle += state.IdlePollInterval
		ticks := m.Counters().ScheduleTicks
		// A PD that does nothing at all would look idle too.
		if why.IsEmpty() && idle >= idleFor && ticks == lastTicks {
			why = phrase.Format("PD's schedulers have stopped running")
		}
		if !why.IsEmpty() {
			idle = 0
			lastTicks = ticks
		}

		if q.World.Now() >= end {
			q.Violate(checkPDIdle, "PD is not idle %v"+harness.AfterHealing+": %s", limit, why)
			return false
		}
		q.Handle.ReportProgress()
		q.World.Run(q.World.Now().Add(state.IdlePollInterval))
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
func (q *Quiescence) remainingPDWork(m *pd.Member) phrase.Text {
	if running := m.Operators(); len(running) > 0 {
		text := phrase.Format("an operator is running: %s", names.Operator(running[0]))
		if why := q.Cluster.ExplainMissingPeer(running[0].Region); !why.IsEmpty() {
			text = phrase.Format("%s; %s", text, why)
		}
		return text
	}
	labels := q.Knobs.PD.Rules.LocationLabels
	isEnabled := func(kind schedule.Kind) bool { return slices.Contains(q.Knobs.PD.Schedulers, string(kind)) }
	if why := clustersim.PoorlyIsolated(m, labels); why != "" && isEnabled(schedule.KindIsolation) {
		return phrase.Format("%s", why)
	}
	if uneven := clustersim.Unbalanced(m, labels); uneven != "" && isEnabled(schedule.KindBalanceRegion) {
		return phrase.Format("stores are unbalanced: %s", uneven)
	}
	return phrase.Text{}
}
