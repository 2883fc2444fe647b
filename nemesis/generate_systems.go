package nemesis

import (
	"slices"
	"time"
)

// Schedules for real systems differ from simulated ones: runs are few and long, and electing a
// leader takes seconds.

// gaps returns the range of the mean time between faults. A slow system gets time to elect a leader
// after each fault, because a system that never serves reveals nothing.
func (d *generator) gaps() (low, high time.Duration) {
	if d.opts.Target == nil {
		return ownGapMin, ownGapMax
	}
	low, high = d.spread(gapMin, gapMax)
	if d.pace == simTimeScale {
		return low, high
	}
	low = max(low, d.pace.of(ElectionUsual))
	return low, max(low, high)
}

// blackout returns the power losses that every run of a real system includes, because such runs are
// few. All nodes lose power simultaneously, several times under load and once more after the system
// has recovered from all other faults. The final reads then detect any write that was acknowledged
// but not synced. A single blackout could miss it by luck.
func (d *generator) blackout(families []Family) Schedule {
	kills := slices.ContainsFunc(families, func(f Family) bool { return f.Name == kills.Name })
	if d.pace == simTimeScale || !kills {
		return nil
	}
	all := Kill{Nodes: Selector{Kind: SelectAll}}
	last := Entry{At: d.end + d.quiet/2, For: blackoutLasts, Fault: all}
	if d.end < blackoutsFrom {
		return Schedule{last}
	}
	var s Schedule
	for i := range time.Duration(blackoutsBefore) {
		s = append(s, Entry{At: (d.end * (i + 1) / (blackoutsBefore + 1)).Truncate(time.Millisecond), For: blackoutLasts, Fault: all})
	}
	return append(s, last)
}

const (
	// blackoutLasts is the duration of a blackout.
	blackoutLasts = 500 * time.Millisecond
	// Runs whose fault phase lasts at least blackoutsFrom have blackoutsBefore blackouts before the
	// final one.
	blackoutsBefore = 3
	blackoutsFrom   = 15 * time.Second
)

// withLeaseFaults devotes the first half of a schedule to leader faults that outlast a lease and an
// election. The kinds alternate, and each starts on a healthy system, so that leases are held at
// that time. Random faults are rarely long enough or timed so well.
func (d *generator) withLeaseFaults(families []Family, drawn Schedule) (s Schedule) {
	if d.opts.Lease == 0 {
		return drawn
	}
	leader := d.leader()
	faults := slices.DeleteFunc([]Fault{
		Disk{Nodes: NodeSelector{Stores: leader}, DiskFault: DiskFault{Stalls: true}},
		Partition{First: leader, Second: Selector{Kind: SelectRest}, Clients: SideBoth},
		Pause{Nodes: NodeSelector{Stores: leader}},
	}, func(f Fault) bool {
		return d.opts.missing(f) != "" || !slices.ContainsFunc(families, func(in Family) bool { return in.Name == FamilyOf(f) })
	})
	lasts, at := 2*d.opts.Lease+d.pace.of(ElectionUsual), d.opts.Lease
	for ; len(faults) > 0 && at < d.end/2 && at+lasts <= d.end && len(s) < leaseFaultsMax; at += lasts + 2*d.opts.Lease {
		s = append(s, Entry{At: at, For: lasts, Fault: faults[len(s)%len(faults)]})
	}
	if len(s) == 0 {
		return drawn
	}
	return append(s, slices.DeleteFunc(drawn, func(e Entry) bool { return e.At < at-d.opts.Lease })...)
}

// leaseFaultsMax bounds the number of lease faults in a long run.
const leaseFaultsMax = 30

// killLoop returns the whole schedule for one in killLoopOdds cheap runs, and nil otherwise. It
// kills one store's process repeatedly, because a write-ordering bug may take dozens of kills under
// load to show. The other stores keep a leader, so clients keep writing. When the kills rotated
// over all stores, clusters mostly had no leader, and the bug in etcd v3.5.0 was found only a
// quarter as often.
func (d *generator) killLoop(families []Family) (s Schedule) {
	kills := slices.ContainsFunc(families, func(f Family) bool { return f.Name == kills.Name })
	if !kills || d.stores < 3 || !d.opts.can(needManyRuns) || !d.opts.can(needKills) || d.rng.IntN(killLoopOdds) > 0 {
		return nil
	}
	stores := storesOf(d.opts.Target)
	store := Store(stores[d.rng.IntN(len(stores))])
	for at := killLoopGap; at < d.end && len(s) < generatedMax; at += killLoopGap {
		s = append(s, Entry{At: at, For: killLoopDown, Fault: KillProcess{store}})
	}
	return s
}

const (
	killLoopOdds = 2
	// killLoopGap is the time between kills, and killLoopDown is the downtime after each.
	killLoopGap  = 350 * time.Millisecond
	killLoopDown = 150 * time.Millisecond
)
