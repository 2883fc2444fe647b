package nemesis

import (
	"slices"
	"time"

	"ordeal/internal/xrand"
)

// Episodes are random, so a run may lack the faults without which its checks would prove little.
// The following functions add those to the finished schedule.

// blackouts returns the power losses of all stores that a run in real time includes whatever its
// episodes are. They reveal a write that was acknowledged but not synced, which the single power loss
// at the end of a run could miss by luck. They lie in the first half of the schedule, because a
// restart hides the effects of earlier faults. A search with ManyRuns relies on the number of its runs.
func (g *generator) blackouts(variants []Variant) (s Schedule) {
	switch hasManyRuns := g.opts.supports(needManyRuns); {
	case !includes(variants, kills.Name) || g.opts.Light:
		return nil
	case g.opts.Lease > 0 && (!hasManyRuns || xrand.OneIn(g.rng, 2)):
		// No client holds a lease at the end of a run, and withLeaseFaults takes the first half.
		return Schedule{blackoutAt(max(0, g.end-BlackoutDuration))}
	case hasManyRuns:
		return nil
	}
	count := time.Duration(1)
	if g.end >= earlyBlackoutsPhaseMin {
		count = earlyBlackouts
	}
	for i := range count {
		s = append(s, blackoutAt(g.end/2*(i+1)/count))
	}
	return s
}

// blackoutAt returns the entry of a power loss of all stores.
func blackoutAt(at time.Duration) Entry {
	return Entry{At: at.Truncate(time.Millisecond), For: BlackoutDuration, Fault: Blackout()}
}

// BlackoutDuration is the time for which all stores stay down after a [Blackout].
const BlackoutDuration = 500 * time.Millisecond

// A run whose fault phase lasts at least earlyBlackoutsPhaseMin has earlyBlackouts blackouts, and a
// shorter one has one.
const (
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
		diskStall(leader),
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

// mustCrash reports whether the user has chosen the family crash over others, and so expects a crash in every
// run. The family upgrade is no such choice, because adding it must leave the other faults unchanged.
func (g *generator) mustCrash() bool {
	hasAll := slices.Concat(g.selection, Selection{upgrades.Name}).IsAll()
	return slices.Contains(g.selection, crashFamily) && !hasAll
}

// ensureCrash adds a power loss of all stores if the run must have a crash. Any other crash may not happen:
// its event may not occur, or its node may be unknown or already down.
func (g *generator) ensureCrash(s Schedule) Schedule {
	if !g.mustCrash() {
		return s
	}
	if g.opts.supports(needProcesses) {
		// Faults of processes can take so long that all later ones are skipped, so this one comes first. It
		// waits by itself until the clients have written something.
		return slices.Insert(s, 0, blackoutAt(0))
	}
	if slices.ContainsFunc(s, func(e Entry) bool { return Text(e.Fault) == Text(Blackout()) }) {
		return s
	}
	blackout := blackoutAt(g.end / 2)
	blackout.For = min(blackout.For, g.end-blackout.At)
	return append(s, blackout)
}

// fewFaults is the number of different unconditional faults below which a schedule must include one that
// is guaranteed to take effect.
const fewFaults = 8

// ensureEffect adds a fault halfway through the run if all faults of s might have no effect. Such a
// run would test nothing.
func (g *generator) ensureEffect(variants []Variant, s Schedule) Schedule {
	isEffective := func(f Fault) bool { return traitsOf(f)&alwaysEffective != 0 && !needsHeldGoroutine(f) }
	different := map[string]bool{}
	for _, e := range s {
		if !isConditional(e.Fault) && !needsHeldGoroutine(e.Fault) {
			different[Text(e.Fault)] = true
		}
	}
	if len(different) < fewFaults {
		s = g.ensureFault(variants, s, isEffective)
	}
	if slices.ContainsFunc(s, func(e Entry) bool { return isConditional(e.Fault) }) {
		s = g.ensureFault(variants, s, func(f Fault) bool { return !isConditional(f) })
	}
	needsNoSpareStore := func(f Fault) bool { return traitsOf(f)&needsSpareStore == 0 }
	if g.opts.FullyReplicated {
		s = g.ensureFault(variants, s, needsNoSpareStore)
	}
	return s
}

// needsHeldGoroutine reports whether f holds a goroutine, or is aimed at the node of one. Neither has an effect
// if no goroutine reaches the place of the hold.
func needsHeldGoroutine(f Fault) bool {
	_, isHold := f.(HoldGoroutine)
	return isHold || targets(f, heldStore)
}

// ensureTries is the number of faults of each variant among which ensureFault searches. It is large,
// because only a rare form of a variant may qualify.
const ensureTries = 256

// ensureFault adds a fault that satisfies want, unless s has one or the variants yield none that
// fits.
func (g *generator) ensureFault(variants []Variant, s Schedule, want func(Fault) bool) Schedule {
	if slices.ContainsFunc(s, func(e Entry) bool { return want(e.Fault) }) {
		return s
	}
	for range faultTries {
		f := g.sampleFault(variants, ensureTries*len(variants), want)
		if f == nil {
			break
		}
		if e, ok := g.entryOf(f, (g.end / 2).Truncate(time.Millisecond), g.randomLength); ok {
			return append(s, e)
		}
	}
	return s
}
