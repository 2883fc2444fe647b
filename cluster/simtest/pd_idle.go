package simtest

import (
	"fmt"
	"time"

	"ordeal/cluster"
	"ordeal/harness"
)

var checkPDIdle = phaseCheck("PD does not come to rest",
	"After all faults PD's view is right, and it stops scheduling.")

var checkStoreRemoval = phaseCheck("the removal of a store does not end",
	"A store stays offline until its peers have moved, and then becomes a tombstone.").countedAs(checkSettles)

// endsShown is how many of PD's last operators a failure lists.
const endsShown = 4

// removalMax is how long a healed cluster may take to empty the stores that are being removed, beside the time for
// snapshots: their replicas have to be made elsewhere first.
const removalMax = 120 * time.Second

// snapshotsTake is how long one store needs to send all data, once for each replica, at its maximal rate. That is the
// worst case: one store leads all regions, and all others are new.
func (r *run) snapshotsTake() time.Duration {
	bytes := uint64(0)
	for _, x := range r.cluster.PD().Regions() {
		bytes += x.ApproximateSize
	}
	return time.Duration(bytes*uint64(r.cfg.Replicas)/uint64(r.knobs.snapshots.rate)) * r.knobs.tick
}

// awaitRemovedStores waits until those stores are empty tombstones, and says whether they are.
func (r *run) awaitRemovedStores() bool {
	began, limit := r.w.Now(), removalMax
	for r.cluster.UnfinishedRemovals() != "" && r.w.Now().Sub(began) < limit {
		limit = max(limit, removalMax+r.snapshotsTake()) // PD learns the sizes of regions meanwhile
		r.Report()
		r.w.Run(r.w.Now().Add(idleStep))
	}
	if why := r.cluster.UnfinishedRemovals(); why != "" {
		r.violate(checkStoreRemoval, "%v"+harness.AfterHealing+", %s", limit, why)
		return false
	}
	return true
}

// awaitPDIdle waits until PD's view is right and PD schedules nothing any more, which a healed cluster must come to:
// schedulers that undo each other's moves never do. Then stores must be as even as one move could make them. PD may
// pause while it waits for heartbeats, so only the total time is limited. With thousands of regions it would take too
// long. It says whether all is well.
func (r *run) awaitPDIdle() bool {
	if r.cfg.Regions > manyRegions {
		return true
	}
	r.countChecks(checkPDIdle, 1)
	limit := idleMax + r.snapshotsTake()
	end := r.w.Now().Add(limit)
	calm, started, looked := time.Duration(0), uint64(0), r.cluster.PD().Counters().ScheduleTicks
	for why := ""; calm < idleFor; {
		m := r.cluster.PD()
		if why = r.cluster.PDViewDiff(); why == "" && m.Counters().OperatorsStarted != started {
			started = m.Counters().OperatorsStarted
			why = "it goes on scheduling"
			ends := m.History()
			for _, e := range ends[max(0, len(ends)-endsShown):] {
				why += fmt.Sprintf("; %v, begun at %.3f s and %s at %.3f s", e.Operator, e.Operator.Start.Seconds(),
					e.Outcome, e.At.Seconds())
				if e.Why != "" {
					why += " since " + e.Why
				}
			}
		}
		if running := m.Operators(); why == "" && len(running) > 0 {
			why = "an operator is running: " + running[0].String()
		}
		labels := r.knobs.pd.rules.LocationLabels
		if crowded := cluster.PoorlyIsolated(m, labels); why == "" && crowded != "" {
			why = crowded
		}
		if uneven := cluster.Unbalanced(m, evenTolerance, labels); why == "" && uneven != "" {
			why = "stores are uneven: " + uneven
		}
		calm += idleStep
		looks := m.Counters().ScheduleTicks
		if why == "" && calm >= idleFor && looks == looked {
			why = "its schedulers do not run any more"
		}
		if why != "" {
			calm, looked = 0, looks
		}
		if r.w.Now() >= end {
			r.violate(checkPDIdle, "PD is not at rest %v"+harness.AfterHealing+": %s", limit, why)
			return false
		}
		r.Report()
		r.w.Run(r.w.Now().Add(idleStep))
	}
	return true
}

// evenTolerance is by how many percent of the mean stores may differ, beside what one move changes.
const evenTolerance = 10
