package nemesis

import (
	"slices"
	"time"

	"ordeal/internal/xrand"
)

// blackout returns the power losses of all stores that a run includes whatever its episodes are. All
// stores lose power simultaneously, several times under load and once more after the system has
// recovered from all other faults. The final reads then detect any write that was acknowledged but not
// synced. A single blackout could miss it by luck. If the target has ManyRuns, half of the runs have
// only the last blackout, and the others have none, because it can hide the effects of other faults.
// It is never omitted after a failed sync of a process, whose loss the page cache hides until then.
func (g *generator) blackout(variants []Variant, earlier Schedule) Schedule {
	if !includes(variants, kills.Name) || g.opts.Light {
		return nil
	}
	many := g.opts.supports(needManyRuns)
	hidesLoss := g.opts.supports(needProcesses) &&
		slices.ContainsFunc(earlier, func(e Entry) bool { return failsSyncs(e.Fault) })
	if many && xrand.OneIn(g.rng, 2) && !hidesLoss {
		return nil
	}
	killAll := killFault{Nodes: everyStore}
	last := Entry{At: g.end + g.quiet/2, For: min(blackoutDuration, g.quiet/2), Fault: killAll}
	if many || g.end < earlyBlackoutsPhaseMin {
		return Schedule{last}
	}
	var s Schedule
	for i := range time.Duration(earlyBlackouts) {
		at := (g.end * (i + 1) / (earlyBlackouts + 1)).Truncate(time.Millisecond)
		s = append(s, Entry{At: at, For: blackoutDuration, Fault: killAll})
	}
	return append(s, last)
}

const (
	// blackoutDuration is the duration of a blackout.
	blackoutDuration = 500 * time.Millisecond
	// Runs whose fault phase lasts at least earlyBlackoutsPhaseMin have earlyBlackouts blackouts
	// before the final one.
	earlyBlackouts         = 3
	earlyBlackoutsPhaseMin = 15 * time.Second
)

// withLeaseFaults devotes the first half of a schedule to leader faults that last longer than a
// lease plus an election. The kinds of fault alternate. Each fault starts while the system is
// healthy, so that clients hold leases at that time. Random faults are rarely long enough or timed
// so well. A single store gets none, because it has no successor.
func (g *generator) withLeaseFaults(variants []Variant, generated Schedule) (s Schedule) {
	if g.opts.Lease == 0 || g.stores == 1 {
		return generated
	}
	leader := g.leader()
	faults := slices.DeleteFunc([]Fault{
		diskFault{Nodes: leader, DiskFault: DiskFault{Stalls: true}},
		Partition{First: leader, Second: rest, Clients: SideBoth},
		pauseFault{Nodes: leader},
	}, func(f Fault) bool {
		return g.opts.unsupportedReason(f) != "" || !includes(variants, VariantOf(f))
	})
	lasts := 2*g.opts.Lease + g.election()
	at := g.opts.Lease
	for len(faults) > 0 && at < g.end/2 && at+lasts <= g.end && len(s) < leaseFaultsMax {
		s = append(s, Entry{At: at, For: lasts, Fault: faults[len(s)%len(faults)]})
		at += lasts + 2*g.opts.Lease
	}
	if len(s) == 0 {
		return generated
	}
	// The generated faults resume one lease after the last lease fault has ended.
	return append(s, slices.DeleteFunc(generated, func(e Entry) bool { return e.At < at-g.opts.Lease })...)
}

// leaseFaultsMax bounds the number of lease faults in a long run.
const leaseFaultsMax = 30
