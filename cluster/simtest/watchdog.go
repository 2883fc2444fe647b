package simtest

import (
	"time"

	"ordeal/cluster/invariants"
)

// watchdog has the whole cluster looked at.
func (r *run) watchdog() {
	many := r.cfg.Regions > manyRegions
	if !many {
		r.cluster.CompareMemory()
	}
	r.watch.inv.Look(many)
}

// ticks returns the duration of n ticks of a store.
func (k *knobs) ticks(n int) time.Duration { return time.Duration(n) * k.Store.TickInterval }

// elections returns the duration of n election timeouts.
func (k *knobs) elections(n int) time.Duration { return k.ticks(n * k.Store.ElectionTicks) }

// wakeUpMax returns the time within which a follower must notice that its leader's store is down:
// one election timeout after the last message, and another for delays. A late duplicate can extend
// it, such as a heartbeat that wakes the follower, followed by a hibernate message.
func (k *knobs) wakeUpMax() time.Duration {
	return k.elections(1) + max(k.elections(1), k.net.Late) + oversleepSlack
}

const (
	// isolatedMax is how many election timeouts, on its own clock, a leader may take to step down. It checks once in an
	// election timeout, and looks at what it has heard since the last check.
	isolatedMax = 3
	// reportsMax is how many times in a row news may get lost, or come from a leader that is no more.
	reportsMax = 3
	// oversleepSlack covers the delays of messages and turns, which do not depend on the tick.
	oversleepSlack = 100 * time.Millisecond
)

// limits say how long a cluster with these knobs may take for what it has to do.
func (k *knobs) limits() invariants.Limits {
	d := k.Store
	l := invariants.Limits{
		Election: k.elections(1), Isolated: uint64(isolatedMax * d.ElectionTicks), WakeUp: k.wakeUpMax(), LogEntries: d.LogEntriesMax,
	}
	report := d.RegionHeartbeatTicks
	if asleep := d.HibernateTicks; asleep > 0 {
		// A leader that waits for its followers' consent to hibernate does not count ticks meanwhile.
		l.Isolated = l.Isolated*uint64(asleep+d.HeartbeatTicks)/uint64(asleep) + uint64(d.HeartbeatTicks)
		report = max(report, d.HibernateReportTicks) // of a hibernating region there are few
	}
	l.PDView = k.elections(invariants.LeaderlessMax) + k.ticks(reportsMax*report)
	// The peer has to miss its leader, then the store asks PD, which must know, and then the region that it was told of.
	l.StalePeer = l.PDView + k.ticks(reportsMax*d.StaleCheckTicks)
	return l
}
