package simtest

import (
	"time"

	"ordeal/cluster/invariants"
	"ordeal/system/store"
)

// watchdog has the whole cluster looked at.
func (r *run) watchdog() {
	many := r.cfg.Regions > manyRegions
	if !many {
		r.cluster.CompareMemory()
	}
	r.watch.inv.Look(many)
}

// elections is how long so many election timeouts are.
func (k *knobs) elections(n int) time.Duration {
	return time.Duration(n*store.DefaultConfig().ElectionTicks) * k.tick
}

const (
	// isolatedMax is how many election timeouts, on its own clock, a leader may take to step down. It checks once in an
	// election timeout, and looks at what it has heard since the last check.
	isolatedMax = 3
	// reportsMax is how many times in a row news may get lost, or come from a leader that is no more.
	reportsMax = 3
)

// limits say how long a cluster with these knobs may take for what it has to do.
func (k *knobs) limits() invariants.Limits {
	d := store.DefaultConfig()
	l := invariants.Limits{
		Election: k.elections(1), Isolated: uint64(isolatedMax * d.ElectionTicks), WakeUp: k.wakeUpMax(), LogEntries: k.logEntries,
	}
	report := d.RegionHeartbeatTicks
	if asleep := k.hibernate.ticks; asleep > 0 {
		// A leader that waits for its followers' consent to hibernate does not count ticks meanwhile.
		l.Isolated = l.Isolated*uint64(asleep+d.HeartbeatTicks)/uint64(asleep) + uint64(d.HeartbeatTicks)
		report = max(report, k.hibernate.reportTicks) // of a hibernating region there are few
	}
	l.PDView = k.elections(invariants.LeaderlessMax) + reportsMax*time.Duration(report)*k.tick
	// The peer has to miss its leader, then the store asks PD, which must know, and then the region that it was told of.
	l.StalePeer = l.PDView + reportsMax*time.Duration(d.StaleCheckTicks)*k.tick
	return l
}
