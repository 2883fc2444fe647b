package simtest

import (
	"time"

	"ordeal/cluster/invariants"
)

// pollInvariants polls the whole cluster for invariant violations.
func (r *run) pollInvariants() {
	many := r.cfg.Regions > manyRegions
	if !many {
		r.cluster.CompareMemory(false)
	}
	if !many && r.cfg.allowsProductionValues() { // reading fills the caches, which affects disk faults
		r.cluster.InspectData()
	}
	r.observer.inv.Poll(many)
}

// ticks returns the duration of n ticks of a store.
func (k *knobs) ticks(n int) time.Duration { return time.Duration(n) * k.Store.TickInterval }

// elections returns the duration of n election timeouts.
func (k *knobs) elections(n int) time.Duration { return k.ticks(n * k.Store.ElectionTicks) }

// wakeUpMax returns the time within which a follower must notice that its leader's store is down.
// It allows one election timeout after the last message, and another for delays. Late duplicates
// can extend this time: for example, a duplicate heartbeat wakes the follower, and a duplicate
// hibernate message then puts it back to sleep.
func (k *knobs) wakeUpMax() time.Duration {
	return k.elections(1) + max(k.elections(1), k.net.Late) + wakeUpSlack
}

const (
	// isolatedMax is the number of election timeouts that an isolated leader may take to step down,
	// measured on the leader's own clock. A leader checks once per timeout for messages received
	// since its last check.
	isolatedMax = 3
	// reportsMax is the number of consecutive reports that may be lost or come from a deposed
	// leader.
	reportsMax = 3
	// wakeUpSlack covers the delays of messages and steps, which do not depend on the tick.
	wakeUpSlack = 100 * time.Millisecond
)

// limits returns the liveness bounds for a cluster with these knobs.
func (k *knobs) limits() invariants.Limits {
	d := k.Store
	l := invariants.Limits{
		Election: k.elections(1), Isolated: uint64(isolatedMax * d.ElectionTicks), WakeUp: k.wakeUpMax(), LogEntries: d.LogEntriesMax,
		Late: k.net.Late,
	}
	report := d.RegionHeartbeatTicks
	if asleep := d.HibernateTicks; asleep > 0 {
		// A leader does not count ticks while it waits for its followers to agree to hibernate.
		l.Isolated = l.Isolated*uint64(asleep+d.HeartbeatTicks)/uint64(asleep) + uint64(d.HeartbeatTicks)
		report = max(report, d.HibernateReportTicks) // a hibernating region reports rarely
	}
	l.PDView = l.Late + k.elections(invariants.LeaderlessMax) + k.ticks(reportsMax*report)
	// The peer must first notice that it has no leader. The store then queries PD, which must be up
	// to date, and then the region that PD names.
	l.StalePeer = l.PDView + k.ticks(reportsMax*d.StaleCheckTicks)
	return l
}
