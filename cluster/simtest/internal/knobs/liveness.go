package knobs

import (
	"time"

	"ordeal/cluster/simtest/invariants"
)

// This file derives time limits from the knobs. A fixed limit would either accuse a correct cluster
// with a slow tick or overlook a stuck cluster with a fast one.
//
// The store derives its own periods from the same knobs, by factors that are free to change. Each
// limit is therefore several times what the store needs.

// Ticks returns the duration of n ticks of a store.
func (k *Knobs) Ticks(n int) time.Duration { return time.Duration(n) * k.Store.TickInterval }

// Elections returns the duration of n election timeouts.
func (k *Knobs) Elections(n int) time.Duration { return k.Ticks(n * k.Store.ElectionTicks) }

// WakeUpMax returns the time within which a follower must notice that its leader's store is down.
// It allows one election timeout after the last message, and another for delays. Late duplicates
// can extend this time: for example, a duplicate heartbeat wakes the follower, and a duplicate
// hibernate message then puts it back to sleep.
func (k *Knobs) WakeUpMax() time.Duration {
	return k.Elections(1) + max(k.Elections(1), k.Late) + wakeUpSlack
}

const (
	// isolatedMax is the number of election timeouts that an isolated leader may take to step down,
	// measured on the leader's own clock. A leader checks once per timeout for messages received
	// since its last check.
	isolatedMax = 3
	// noticeMax is the number of election timeouts that a store may need to conclude that another
	// is down, and to act on that.
	noticeMax = 10
	// ReportsMax is the number of intervals within which a report must arrive. Reports may be lost or
	// come from a deposed leader, and a busy store may stretch the interval.
	ReportsMax = 10
	// wakeUpSlack covers the delays of messages and steps, which do not depend on the tick.
	wakeUpSlack = 100 * time.Millisecond
)

// LivenessLimits returns the liveness bounds for a cluster with these knobs.
func (k *Knobs) LivenessLimits() invariants.Limits {
	s := k.Store
	limits := invariants.Limits{
		Election: k.Elections(1),
		Isolated: uint64(isolatedMax * s.ElectionTicks),
		WakeUp:   k.WakeUpMax() + k.Elections(1), // hibernation may delay a failover, but not by much
		Late:     k.Late,
	}
	// The first tick of a promise may follow at once, and the others come from the fastest clock.
	limits.Lease = time.Duration(float64(k.Ticks(s.ElectionTicks-1)) / (1 + s.ClockDrift))
	report := s.RegionHeartbeatTicks
	if s.HibernateTicks > 0 {
		// A leader does not count ticks while it waits for its followers to agree to hibernate.
		counted := uint64(max(s.HibernateTicks, s.ConsentTicks()))
		uncounted := uint64(s.ConsentTicks())
		limits.Isolated = limits.Isolated*(counted+uncounted)/counted + uncounted
		limits.Hibernation = limits.Late + k.Ticks(s.HibernateTicks) + k.Elections(noticeMax)
		report = max(report, s.HibernateReportTicks) // a hibernating region reports rarely
	}
	// PD learns of a change once the region has a leader again and that leader has reported.
	limits.PDView = limits.Late + k.Elections(invariants.LeaderlessMax) + k.Ticks(ReportsMax*report)
	// The peer must first notice that it has no leader. The store then queries PD, which must be up
	// to date, and then the region that PD names.
	limits.StalePeer = limits.PDView + k.Ticks(ReportsMax*s.StaleCheckTicks)
	return limits
}
