package generate

import (
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
)

// Episodes are random, so a run may lack the faults without which its checks would prove little.
// The following functions add those to the finished schedule.

// blackouts returns the power losses of all stores that a run in real time includes whatever its
// episodes are. They reveal a write that was acknowledged but not synced, which the single power loss
// at the end of a run could miss by luck. They lie in the first half of the schedule, because a
// restart hides the effects of earlier faults. A search with ManyRuns relies on the number of its runs.
func (g *generator) blackouts(variants []fault.Variant) (s nemesis.Schedule) {
	switch hasManyRuns := g.Options.Supports(catalog.NeedManyRuns); {
	case !nemesis.Includes(variants, catalog.Kills.Name) || g.Options.Light:
		return nil
	case g.Options.Lease > 0 && (!hasManyRuns || xrand.OneIn(g.Rand, 2)):
		// No client holds a lease at the end of a run, and withLeaseFaults takes the first half.
		return nemesis.Schedule{blackoutAt(max(0, g.End-BlackoutDuration))}
	case hasManyRuns:
		return nil
	}
	count := time.Duration(1)
	if g.End >= earlyBlackoutsPhaseMin {
		count = earlyBlackouts
	}
	for i := range count {
		s = append(s, blackoutAt(g.End/2*(i+1)/count))
	}
	return s
}

// blackoutAt returns the entry of a power loss of all stores.
func blackoutAt(at time.Duration) fault.Entry {
	return fault.Entry{At: at.Truncate(time.Millisecond), For: BlackoutDuration, Fault: catalog.Blackout()}
}

// BlackoutDuration is the time for which all stores stay down after a [catalog.Blackout].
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
func (g *generator) withLeaseFaults(variants []fault.Variant, generated nemesis.Schedule) (s nemesis.Schedule) {
	if g.Options.Lease == 0 || g.StoreCount == 1 {
		return generated
	}
	leader := g.Leader()
	faults := slices.DeleteFunc([]fault.Fault{
		catalog.DiskStall(leader),
		catalog.Partition{First: leader, Second: fault.Rest, Clients: fault.SideBoth},
		catalog.Pause{Nodes: leader},
	}, func(f fault.Fault) bool {
		return g.Options.UnsupportedReason(f) != "" || !nemesis.Includes(variants, fault.VariantOf(f))
	})
	lasts := 2*g.Options.Lease + g.Election()
	at := g.Options.Lease
	for len(faults) > 0 && at < g.End/2 && at+lasts <= g.End && len(s) < leaseFaultsMax {
		s = append(s, fault.Entry{At: at, For: lasts, Fault: faults[len(s)%len(faults)]})
		at += lasts + 2*g.Options.Lease
	}
	if len(s) == 0 {
		return generated
	}
	// The generated faults resume one lease after the last lease fault has ended.
	return append(s, slices.DeleteFunc(generated, func(e fault.Entry) bool { return e.At < at-g.Options.Lease })...)
}

// leaseFaultsMax bounds the number of lease faults in a long run.
const leaseFaultsMax = 30

// mustCrash reports whether the user has chosen the family crash over others, and so expects a crash in every
// run. The family upgrade is no such choice, because adding it must leave the other faults unchanged.
func (g *generator) mustCrash() bool {
	hasAll := slices.Concat(g.selection, nemesis.Selection{catalog.Upgrades.Name}).IsAll()
	return slices.Contains(g.selection, catalog.CrashFamily) && !hasAll
}

// ensureCrash adds a power loss of all stores if the run must have a crash. Any other crash may not happen:
// its event may not occur, or its node may be unknown or already down.
func (g *generator) ensureCrash(s nemesis.Schedule) nemesis.Schedule {
	if !g.mustCrash() {
		return s
	}
	if g.Options.Supports(fault.NeedProcesses) {
		// Faults of processes can take so long that all later ones are skipped, so this one comes first. It
		// waits by itself until the clients have written something.
		return slices.Insert(s, 0, blackoutAt(0))
	}
	if slices.ContainsFunc(s, func(e fault.Entry) bool { return e.Fault == catalog.Blackout() }) {
		return s
	}
	blackout := blackoutAt(g.End / 2)
	blackout.For = min(blackout.For, g.End-blackout.At)
	return append(s, blackout)
}

// fewFaults is the number of different unconditional faults below which a schedule must include one that
// is guaranteed to take effect.
const fewFaults = 8

// ensureEffect adds a fault halfway through the run if all faults of s might have no effect. Such a
// run would test nothing.
func (g *generator) ensureEffect(variants []fault.Variant, s nemesis.Schedule) nemesis.Schedule {
	isEffective := func(f fault.Fault) bool {
		return fault.TraitsOf(f)&fault.AlwaysEffective != 0 && !needsHeldGoroutine(f)
	}
	different := map[string]bool{}
	for _, e := range s {
		if !fault.IsConditional(e.Fault) && !needsHeldGoroutine(e.Fault) {
			different[fault.Text(e.Fault)] = true
		}
	}
	if len(different) < fewFaults {
		s = g.ensureFault(variants, s, isEffective)
	}
	if slices.ContainsFunc(s, func(e fault.Entry) bool { return fault.IsConditional(e.Fault) }) {
		s = g.ensureFault(variants, s, func(f fault.Fault) bool { return !fault.IsConditional(f) })
	}
	needsNoSpareStore := func(f fault.Fault) bool { return fault.TraitsOf(f)&fault.NeedsSpareStore == 0 }
	if g.Options.FullyReplicated {
		s = g.ensureFault(variants, s, needsNoSpareStore)
	}
	return s
}

// needsHeldGoroutine reports whether f holds a goroutine, or is aimed at the node of one. Neither has an effect
// if no goroutine reaches the place of the hold.
func needsHeldGoroutine(f fault.Fault) bool {
	_, isHold := f.(catalog.HoldGoroutine)
	return isHold || targets(f, fault.HeldStore)
}

// ensureTries is the number of faults of each variant among which ensureFault searches. It is large,
// because only a rare form of a variant may qualify.
const ensureTries = 256

// ensureFault adds a fault that satisfies want, unless s has one or the variants yield none that
// fits.
func (g *generator) ensureFault(
	variants []fault.Variant, s nemesis.Schedule, want func(fault.Fault) bool,
) nemesis.Schedule {
	if slices.ContainsFunc(s, func(e fault.Entry) bool { return want(e.Fault) }) {
		return s
	}
	for range faultTries {
		f := g.sampleFault(variants, ensureTries*len(variants), want)
		if f == nil {
			break
		}
		if e, ok := g.entryOf(f, (g.End / 2).Truncate(time.Millisecond), g.randomLength); ok {
			return append(s, e)
		}
	}
	return s
}

// certainTrap returns a crash at a failpoint that every write reaches, if the user has named few faults
// besides failpoints. The other traps may all miss.
func (g *generator) certainTrap(variants []fault.Variant) nemesis.Schedule {
	points := xslices.Filter(g.Options.CrashPoints, func(point string) bool {
		return catalog.CauseOfFailpoint(point) == ""
	})
	if !hasFewFamilies(variants) || !nemesis.Includes(variants, catalog.FailpointFaults.Name) || len(points) == 0 {
		return nil
	}
	trap := catalog.CrashAt{Point: xrand.Pick(g.Rand, points...), Nodes: fault.EveryStore}
	from := (g.End * 3 / 4).Truncate(time.Millisecond)
	return nemesis.Schedule{{At: from, For: g.End - from, Fault: trap}}
}

// Of the runs whose crashes would fall only at the work on snapshots, one in noFileCrashOdds has none.
const noFileCrashOdds = 6

// fileCrashes generates crashes at file operations for the whole run. They belong to no episode,
// because the rare operations occur only as a result of other faults.
func (g *generator) fileCrashes(enabled []fault.Variant) nemesis.Schedule {
	f := catalog.RandomFileCrashes(g.Dice)
	hasManyRegions := len(g.Options.BusyRegions) > 0
	switch {
	case hasFewFamilies(enabled):
		f.Event = target.OnFileOp
	case g.Options.Light || hasManyRegions:
		return nil
	case f.Event == target.OnSnapshot && xrand.OneIn(g.Rand, noFileCrashOdds):
		return nil
	}
	return nemesis.Schedule{{At: 0, For: g.End, Fault: f}}
}

const (
	// One in fileErrorOdds runs has failing file operations. Most errors restart a node, which
	// hides wrong state in its memory.
	fileErrorOdds = 4
	// In one of pdFileErrorOdds of those runs, the disks of PD fail too.
	pdFileErrorOdds = 2
)

// fileErrors generates failing file operations for the whole run. Like the crashes at file
// operations, they belong to no episode.
func (g *generator) fileErrors(enabled []fault.Variant) nemesis.Schedule {
	hasManyRegions := len(g.Options.BusyRegions) > 0
	isUnsuitable := g.Options.Light || hasManyRegions || g.noExits
	if !hasFewFamilies(enabled) && (isUnsuitable || !xrand.OneIn(g.Rand, fileErrorOdds)) {
		return nil
	}
	nodes := fault.EveryStore
	if g.Options.Supports(fault.NeedProcesses) && !hasFewFamilies(enabled) {
		// Servers recover slowly. Errors on all of them would leave the other faults no quorum to disturb.
		nodes = g.Store()
	}
	s := nemesis.Schedule{{At: 0, For: g.End, Fault: catalog.FileError{Nodes: nodes}}}
	if g.Options.Supports(fault.NeedPD) && xrand.OneIn(g.Rand, pdFileErrorOdds) {
		s = append(s, fault.Entry{At: 0, For: g.End, Fault: catalog.FileError{Nodes: fault.EveryPDMember}})
	}
	return s
}

const (
	// One run in reconfiguredOdds changes settings, unless few families are enabled. Restarts mask other
	// bugs, so most runs do not.
	reconfiguredOdds = 3
	// The mean gap between two changes of such a run is reconfigureElections election times.
	reconfigureElections = 4
	// reconfigurationsMax bounds the changes of a schedule.
	reconfigurationsMax = nemesis.GeneratedMax / 32
)

// reconfigurations generates the changes of settings for the whole run. They belong to no episode, because
// their effect lasts until the end, and so meets the faults of all later episodes. If the user has
// requested only a few families, every run has changes, and they are more frequent.
func (g *generator) reconfigurations(isRequested bool) (s nemesis.Schedule) {
	gap := reconfigureElections * g.Election()
	if isRequested {
		gap = g.Election() / 2
	} else if !xrand.OneIn(g.Rand, reconfiguredOdds) {
		return nil
	}
	gap = min(gap, g.End/2)
	gap = max(gap, 2*g.End/reconfigurationsMax) // so that they last until the end
	// The first change comes after the nodes have written some data.
	first := g.LogUniform(gap/2, gap*3/2)
	for at := first; at < g.End && len(s) < reconfigurationsMax; at += g.gap(gap) {
		if f := g.fault(catalog.Reconfigurations); f != nil {
			s = append(s, fault.Entry{At: at, Fault: f})
		}
	}
	return s
}
