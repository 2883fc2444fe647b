package simtest

import (
	"time"

	"ordeal/world"
)

// While clients work, hardly any region hibernates for long. So at the end, when all do, a store loses power twice:
// its followers must notice both times.

const (
	// outages is how often, hibernationMax how long the run waits until all regions hibernate.
	outages        = 2
	hibernationMax = 10 * time.Second
)

// longFaults tries faults that last long, one at a time.
func (r *run) longFaults() {
	r.untilViolated(r.crashWhileHibernating, r.stallDisk, r.tryMerges, r.compactWhileDown, r.reduceToOneVoter, r.lastingShortage)
	r.watch.compareReplicas(r.cluster.Replicas())
}

// crashWhileHibernating powers the store that leads most regions off, twice, each time when all regions hibernate.
func (r *run) crashWhileHibernating() {
	if r.knobs.hibernate.ticks == 0 || r.cfg.Regions > manyRegions || len(r.cluster.Stores()) < 2 {
		return
	}
	on := r.busiest()
	for range outages {
		if on == 0 {
			return
		}
		r.awaitHibernation()
		if _, err := r.cluster.Crash(on); err != nil {
			r.Fail("power off store %d: %v", on, err)
			return
		}
		r.advance(r.knobs.wakeUpMax() + r.Schedule.HoldUpMax() + 2*progressStep)
		if err := r.cluster.Restart(on); err != nil {
			r.Fail("store %d does not start again: %v", on, err)
			return
		}
	}
}

// awaitHibernation waits until all regions hibernate, or as many as ever will: PD may have found something to do.
func (r *run) awaitHibernation() {
	for end := r.w.Now().Add(hibernationMax); ; r.advance(progressStep) {
		if asleep, peers := r.cluster.CountHibernating(); asleep == peers || r.w.Now() >= end {
			return
		}
	}
}

// busiest is the store that leads most regions, 0 if none leads any.
func (r *run) busiest() (most world.NodeID) {
	leads := map[world.NodeID]int{}
	for _, g := range r.cluster.Regions() {
		if leads[g.Leader]++; g.Leader != 0 && (most == 0 || leads[g.Leader] > leads[most]) {
			most = g.Leader
		}
	}
	return most
}
