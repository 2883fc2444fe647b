package simtest

import (
	"fmt"
	"time"

	clustersim "ordeal/cluster/sim"
	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/pd/core"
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

// snapshotTime returns the time that one store needs to send all data once per replica, at its
// maximum rate. This is the worst case, in which one store leads all regions and all other stores
// are new.
func (r *run) snapshotTime() time.Duration {
	bytes := xslices.Sum(r.cluster.PD().Regions(), func(x *core.RegionInfo) uint64 { return x.ApproximateSize })
	return time.Duration(bytes*uint64(r.cfg.Replicas)/uint64(r.knobs.Store.SnapshotBytesPerTick)) * r.knobs.Store.TickInterval
}

// awaitResolved calls the problem function once per idlePollInterval until that function returns
// "". If the limit passes first, awaitResolved reports a violation of c. It returns whether the
// problem was resolved. Unlike poll, it does not run the watchdog while it waits.
func (r *run) awaitResolved(c *check, limit func() time.Duration, problem func() string) bool {
	for began := r.w.Now(); ; r.w.Run(r.w.Now().Add(idlePollInterval)) {
		if why := problem(); why == "" || r.w.Now().Sub(began) >= limit() {
			r.verify(c, why, "%v"+harness.AfterHealing, limit())
			return why == ""
		}
		r.ReportProgress()
	}
}

// awaitRemovedStores waits until the stores that are being removed are empty tombstones.
func (r *run) awaitRemovedStores() bool {
	longest := removalMax
	limit := func() time.Duration {
		longest = max(longest, removalMax+r.snapshotTime()) // PD learns the region sizes over time
		return longest
	}
	return r.awaitResolved(checkStoreRemoval, limit, r.cluster.UnfinishedRemovals)
}

// awaitSizes waits until no region remains to be measured, split or merged. In a run with many
// regions, the hibernation check covers this instead.
func (r *run) awaitSizes() bool {
	return r.cfg.Regions > knobs.ManyRegions || r.awaitResolved(checkSizes, func() time.Duration { return settleTimeout }, r.cluster.UnfinishedSizeChecks)
}

// awaitPDIdle waits until PD's view is correct and PD has stopped scheduling, and reports whether
// that happened in time. Schedulers that undo each other's moves would never stop. Once PD is idle,
// the stores must be balanced to within one move. PD may pause while it waits for heartbeats, so
// only the total time is limited. The check is skipped with thousands of regions, where it would
// take too long.
func (r *run) awaitPDIdle() bool {
	if r.cfg.Regions > knobs.ManyRegions {
		return true
	}
	r.countChecks(checkPDIdle, 1)
	limit := idleMax + r.snapshotTime()
	end := r.w.Now().Add(limit)
	idle, started, lastTicks := time.Duration(0), uint64(0), r.cluster.PD().Counters().ScheduleTicks
	for why := ""; idle < idleFor; {
		m := r.cluster.PD()
		if why = r.cluster.PDViewDiff(); why == "" && m.Counters().OperatorsStarted != started {
			started = m.Counters().OperatorsStarted
			why = "PD keeps scheduling operators"
			ends := m.History()
			for _, e := range ends[max(0, len(ends)-operatorsShownMax):] {
				why += fmt.Sprintf("; %v, started at %.3f s and %s at %.3f s", e.Operator, e.Operator.Start.Seconds(),
					e.Outcome, e.At.Seconds())
				if e.Reason != "" {
					why += " because " + e.Reason
				}
			}
		}
		if running := m.Operators(); why == "" && len(running) > 0 {
			why = "an operator is running: " + running[0].String()
		}
		if labels := r.knobs.PD.Rules.LocationLabels; why == "" {
			why = clustersim.PoorlyIsolated(m, labels)
			if uneven := clustersim.Unbalanced(m, balanceTolerancePercent, labels); why == "" && uneven != "" {
				why = "stores are unbalanced: " + uneven
			}
		}
		idle += idlePollInterval
		ticks := m.Counters().ScheduleTicks
		if why == "" && idle >= idleFor && ticks == lastTicks {
			why = "PD's schedulers have stopped running"
		}
		if why != "" {
			idle, lastTicks = 0, ticks
		}
		if r.w.Now() >= end {
			r.violate(checkPDIdle, "PD is not idle %v"+harness.AfterHealing+": %s", limit, why)
			return false
		}
		r.ReportProgress()
		r.w.Run(r.w.Now().Add(idlePollInterval))
	}
	return true
}

// balanceTolerancePercent is the allowed difference between stores, as a percentage of the mean, in addition
// to the effect of one move.
const balanceTolerancePercent = 10
