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
	"ordeal/world"
)

// A race starts an operation on one region, such as a merge, and interrupts it. For example:
//
//	+0.000s for 0.600s disk all slow(40ms)
//	+0.000s when merging within 0.600s: restart loop its-leader times(1)
//	+0.020s merge region(3) left
//
// The operations, and the states in which they are vulnerable, come from Options.States. Each
// further part is optional, and requires its variant to be enabled.

const (
	// raceElections is how long the faults that accompany the operation last, in election times.
	raceElections = 2
	// raceInterruptionMax bounds the duration of an interruption, in election times. It lets the other
	// stores elect a leader, finish the operation and compact their logs.
	raceInterruptionMax = 10
	// raceLead is the time by which the other faults precede the operation, so that some writes
	// are already affected. It is scaled to the target's pace.
	raceLead = 20 * time.Millisecond
	// raceSyncMin and raceSyncMax bound the delay of each sync during a race.
	raceSyncMin = 15 * time.Millisecond
	raceSyncMax = 100 * time.Millisecond
	// One in raceHealthyOdds races of a simulated store takes place under a faultForHealthyCluster.
	raceHealthyOdds = 2
	// In one of raceAbsenceOdds of the others, a store is absent and misses the operation.
	raceAbsenceOdds = 3
	// In one of raceSlowOdds of the others, all disks are slow. The interruption then falls between a
	// write and its sync.
	raceSlowOdds = 2
	// In one of raceHoldOdds of the remaining races, a store's work is held.
	raceHoldOdds = 2
	// One in raceUninterruptedOdds races has no conditional fault.
	raceUninterruptedOdds = 3
	// After one in raceRestartOdds operations, the region's leader loses power, and must recover the
	// operation's result.
	raceRestartOdds = 3
	// After one in raceClockOdds operations of a simulated store, a clock jumps or changes its rate.
	raceClockOdds = 8
	// In one of raceLagOdds merges, a replica of the target lags for raceLagElections election times.
	// That lets the source's replica on its store learn of the merge from other stores first.
	raceLagOdds      = 3
	raceLagElections = 3
)

func (g *generator) races(all []fault.Variant, from time.Duration) (s nemesis.Schedule) {
	if g.Options.Supports(catalog.NeedServerStates) {
		return g.serverRaces(all, from)
	}
	length := raceElections * g.Election()
	for at := from; at+length < g.episodeEnd && len(s) < g.episodeEntriesMax; at += length {
		s = append(s, g.race(all, g.Region(), at)...)
	}
	return s
}

// race generates one race in the region with the given index. It returns nil if the variants have no
// operation that leads to one of the target's states.
func (g *generator) race(all []fault.Variant, region uint64, at time.Duration) (s nemesis.Schedule) {
	operations := xslices.Filter(all, func(v fault.Variant) bool { return !v.Lasts })
	hasOperation := func(s target.TriggerState) bool { return nemesis.Includes(operations, causeVariant(s.By)) }
	states := xslices.Filter(g.Options.States, hasOperation)
	if len(states) == 0 {
		return nil
	}
	state := xrand.Pick(g.Rand, states...)
	g.PinnedRegion = &region
	defer func() { g.PinnedRegion = nil }()

	length := raceElections * g.Election()
	add := func(f fault.Fault, at, lasts time.Duration) { s = append(s, g.plannedEntry(all, f, at, lasts)...) }

	add(g.raceBackground(all), at, length-time.Millisecond) // the next race must not overlap it
	if !xrand.OneIn(g.Rand, raceUninterruptedOdds) && catalog.Conditions.Unavailable(g.StoreCount, g.Options) == "" {
		interruption := fault.When{Cond: target.Condition{State: state.State}, Within: length,
			Fault: catalog.TriggeredFault(g.Dice)}
		longest := raceInterruptionMax * g.Election()
		if target.IsPaced(g.Options.Target) {
			longest = length // a server's time is not cheap
		}
		add(interruption, at, g.LogUniform(length, longest))
	}
	start := at + g.Pace.Scale(raceLead)
	accompanying := len(s)
	if state.By == catalog.Merges.Name && xrand.OneIn(g.Rand, raceLagOdds) {
		lagging := catalog.DelayMessages{What: target.HeldLog, Region: region, On: g.Ordinal(), Fault: catalog.Absorb{}}
		add(lagging, start, raceLagElections*g.Election())
	}
	if len(s) == accompanying {
		add(g.cause(state.By), start, 0 /* lasts */)
	}
	if xrand.OneIn(g.Rand, raceRestartOdds) {
		// The runner injects it as soon as the operation has returned.
		add(catalog.Restart{Nodes: g.Leader(), Times: 1}, start, 0 /* lasts */)
	}
	if g.HasSimulatedDisks() && xrand.OneIn(g.Rand, raceClockOdds) {
		add(g.fault(catalog.ClockFaults), start, 0 /* lasts */)
	}
	return s
}

// raceBackground returns the fault under which a race takes place, or nil.
func (g *generator) raceBackground(all []fault.Variant) fault.Fault {
	switch {
	case g.HasSimulatedDisks() && xrand.OneIn(g.Rand, raceHealthyOdds):
		return g.faultForHealthyCluster()
	case xrand.OneIn(g.Rand, raceAbsenceOdds):
		return g.faultOn(all, g.Store(), isAbsence)
	case xrand.OneIn(g.Rand, raceSlowOdds):
		slow := g.LogUniform(g.ScaleRange(raceSyncMin, raceSyncMax))
		return catalog.Disk{Nodes: fault.EveryStore, DiskFault: world.DiskFault{Slow: slow}}
	case xrand.OneIn(g.Rand, raceHoldOdds):
		return g.fault(catalog.Holds)
	}
	return nil
}

// faultForHealthyCluster returns one of the faults that seldom reach their goal among the many of a
// schedule, because they need a cluster that is otherwise healthy. It may return nil.
func (g *generator) faultForHealthyCluster() fault.Fault {
	lagging := func(held target.HeldKind, during fault.Fault) fault.Fault {
		return catalog.DelayMessages{What: held, Region: g.Region(), On: g.Ordinal(), Fault: during}
	}
	return xrand.Pick(g.Rand,
		func() fault.Fault { return g.fault(catalog.Evictions) },
		func() fault.Fault { return catalog.Pause{Nodes: g.PDMembers()} },
		func() fault.Fault { return catalog.WipePD{Nodes: g.PDMember()} },
		func() fault.Fault { return lagging(target.HeldVotes, nil) },
		func() fault.Fault { return lagging(target.HeldSnapshot, catalog.BatchSplit{Keys: 2}) },
		func() fault.Fault { return lagging(target.HeldLog, catalog.Merge{Right: xrand.OneIn(g.Rand, 2)}) },
		func() fault.Fault {
			region, clients := g.Region(), g.Mask(g.Options.Clients)
			return catalog.DivergentLog{Region: region, Clients: clients, After: catalog.DeposedTailMax,
				Campaigns: true}
		},
	)()
}

// snapshotFaultsDuring generates crashes and errors at the work on snapshots, if a race adds a replica to a
// region.
func (g *generator) snapshotFaultsDuring(race nemesis.Schedule) (s nemesis.Schedule) {
	const addsReplica = fault.ChangesReplicas | fault.NeedsSpareStore
	movesData := slices.ContainsFunc(race, func(e fault.Entry) bool {
		return fault.TraitsOf(e.Fault)&addsReplica == addsReplica
	})
	if !g.HasSimulatedDisks() || !movesData {
		return nil
	}
	length := min(raceElections*g.Election(), g.End)
	if nemesis.Includes(g.enabled(), catalog.TargetedCrashes.Name) {
		f := catalog.RandomFileCrashes(g.Dice)
		f.Event = target.OnSnapshot
		s = append(s, fault.Entry{At: 0, For: length, Fault: f})
	}
	if nemesis.Includes(g.enabled(), catalog.FileErrors.Name) {
		s = append(s, fault.Entry{At: 0, For: length, Fault: catalog.FileError{Nodes: fault.EveryStore}})
	}
	return s
}

// serverRaces generates one race after another. Each causes a state, and interrupts the server in
// it. For example:
//
//	+1.000s for 0.080s when mentions-compaction after 0.004s within 0.500s: kill matched-store process
//	+1.001s admin-command compact store(2)
func (g *generator) serverRaces(all []fault.Variant, at time.Duration) (s nemesis.Schedule) {
	// A state must follow the end of its cause within this time.
	reaction := g.Election() / 4
	for misses := 0; misses < faultTries && len(s) < g.episodeEntriesMax; {
		state := catalog.RandomState(g.Dice)
		cause := fault.Entry{At: at + time.Millisecond}
		if nemesis.Includes(all, causeVariant(state.By)) {
			cause.Fault = g.cause(state.By)
		}
		if cause.Fault != nil && fault.HasDuration(cause.Fault) {
			cause.For = g.LogUniform(g.Election()/8, g.Election())
		}
		c := catalog.ServerCondition(g.Dice, state.State)
		f := fault.When{Cond: c, Within: cause.For + reaction,
			Fault: catalog.ServerInterruption(g.Dice, catalog.RoleAt(g.Dice, c))}
		race := fault.Entry{At: at, For: g.randomShortLength(f.Fault), Fault: f}
		if !g.allows(f) || race.End() > g.episodeEnd {
			misses++
			continue
		}
		s = append(s, race)
		if cause.Fault != nil {
			s = append(s, cause)
		}
		at = race.End()
	}
	g.timedEntries = append(g.timedEntries, xslices.Filter(s, func(e fault.Entry) bool { return e.For > 0 })...)
	return s
}
