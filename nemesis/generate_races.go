package nemesis

import (
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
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

func (g *generator) races(all []Variant, from time.Duration) (s Schedule) {
	if g.opts.supports(needServerStates) {
		return g.serverRaces(all, from)
	}
	length := raceElections * g.election()
	for at := from; at+length < g.episodeEnd && len(s) < g.episodeEntriesMax; at += length {
		s = append(s, g.race(all, g.region(), at)...)
	}
	return s
}

// race generates one race in the region with the given index. It returns nil if the variants have no
// operation that leads to one of the target's states.
func (g *generator) race(all []Variant, region uint64, at time.Duration) (s Schedule) {
	operations := xslices.Filter(all, func(v Variant) bool { return !v.lasts })
	hasOperation := func(s target.TriggerState) bool { return includes(operations, causeVariant(s.By)) }
	states := xslices.Filter(g.opts.States, hasOperation)
	if len(states) == 0 {
		return nil
	}
	state := xrand.Pick(g.rng, states...)
	g.pinnedRegion = &region
	defer func() { g.pinnedRegion = nil }()

	length := raceElections * g.election()
	add := func(f Fault, at, lasts time.Duration) { s = append(s, g.plannedEntry(all, f, at, lasts)...) }

	add(g.raceBackground(all), at, length-time.Millisecond) // the next race must not overlap it
	if !xrand.OneIn(g.rng, raceUninterruptedOdds) && conditions.Unavailable(g.stores, g.opts) == "" {
		interruption := When{Cond: target.Condition{State: state.State}, Within: length, Fault: g.triggeredFault()}
		longest := raceInterruptionMax * g.election()
		if isPaced(g.opts.target) {
			longest = length // a server's time is not cheap
		}
		add(interruption, at, g.logUniform(length, longest))
	}
	start := at + g.pace.scale(raceLead)
	accompanying := len(s)
	if state.By == merges.Name && xrand.OneIn(g.rng, raceLagOdds) {
		lagging := delayMessages{What: target.HeldLog, Region: region, On: g.ordinal(), Fault: absorbFault{}}
		add(lagging, start, raceLagElections*g.election())
	}
	if len(s) == accompanying {
		add(g.cause(state.By), start, 0 /* lasts */)
	}
	if xrand.OneIn(g.rng, raceRestartOdds) {
		// The runner injects it as soon as the operation has returned.
		add(restartFault{Nodes: g.leader(), Times: 1}, start, 0 /* lasts */)
	}
	if g.hasSimulatedDisks() && xrand.OneIn(g.rng, raceClockOdds) {
		add(g.fault(clockFaults), start, 0 /* lasts */)
	}
	return s
}

// raceBackground returns the fault under which a race takes place, or nil.
func (g *generator) raceBackground(all []Variant) Fault {
	switch {
	case g.hasSimulatedDisks() && xrand.OneIn(g.rng, raceHealthyOdds):
		return g.faultForHealthyCluster()
	case xrand.OneIn(g.rng, raceAbsenceOdds):
		return g.faultOn(all, g.store(), isAbsence)
	case xrand.OneIn(g.rng, raceSlowOdds):
		slow := g.logUniform(g.scaleRange(raceSyncMin, raceSyncMax))
		return diskFault{Nodes: everyStore, DiskFault: world.DiskFault{Slow: slow}}
	case xrand.OneIn(g.rng, raceHoldOdds):
		return g.fault(holds)
	}
	return nil
}

// faultForHealthyCluster returns one of the faults that seldom reach their goal among the many of a
// schedule, because they need a cluster that is otherwise healthy. It may return nil.
func (g *generator) faultForHealthyCluster() Fault {
	lagging := func(held target.HeldKind, during Fault) Fault {
		return delayMessages{What: held, Region: g.region(), On: g.ordinal(), Fault: during}
	}
	return xrand.Pick(g.rng,
		func() Fault { return g.fault(evictions) },
		func() Fault { return pauseFault{Nodes: g.pdMembers()} },
		func() Fault { return wipePD{Nodes: g.pdMember()} },
		func() Fault { return lagging(target.HeldVotes, nil) },
		func() Fault { return lagging(target.HeldSnapshot, batchSplit{Keys: 2}) },
		func() Fault { return lagging(target.HeldLog, Merge{Right: xrand.OneIn(g.rng, 2)}) },
		func() Fault {
			region, clients := g.region(), g.mask(g.opts.Clients)
			return divergentLog{Region: region, Clients: clients, After: deposedTailMax, Campaigns: true}
		},
	)()
}

// snapshotFaultsDuring generates crashes and errors at the work on snapshots, if a race adds a replica to a
// region.
func (g *generator) snapshotFaultsDuring(race Schedule) (s Schedule) {
	const addsReplica = changesReplicas | needsSpareStore
	movesData := slices.ContainsFunc(race, func(e Entry) bool { return traitsOf(e.Fault)&addsReplica == addsReplica })
	if !g.hasSimulatedDisks() || !movesData {
		return nil
	}
	length := min(raceElections*g.election(), g.end)
	if includes(g.enabled(), targetedCrashes.Name) {
		f := g.randomFileCrashes()
		f.Event = target.OnSnapshot
		s = append(s, Entry{At: 0, For: length, Fault: f})
	}
	if includes(g.enabled(), fileErrors.Name) {
		s = append(s, Entry{At: 0, For: length, Fault: fileErrorFault{Nodes: everyStore}})
	}
	return s
}

// serverRaces generates one race after another. Each causes a state, and interrupts the server in
// it. For example:
//
//	+1.000s for 0.080s when mentions-compaction after 0.004s within 0.500s: kill matched-store process
//	+1.001s admin-command compact store(2)
func (g *generator) serverRaces(all []Variant, at time.Duration) (s Schedule) {
	// A state must follow the end of its cause within this time.
	reaction := g.election() / 4
	for misses := 0; misses < faultTries && len(s) < g.episodeEntriesMax; {
		state := g.randomState()
		cause := Entry{At: at + time.Millisecond}
		if includes(all, causeVariant(state.By)) {
			cause.Fault = g.cause(state.By)
		}
		if cause.Fault != nil && hasDuration(cause.Fault) {
			cause.For = g.logUniform(g.election()/8, g.election())
		}
		c := g.serverCondition(state.State)
		f := When{Cond: c, Within: cause.For + reaction, Fault: g.serverInterruption(g.roleAt(c))}
		race := Entry{At: at, For: g.randomShortLength(f.Fault), Fault: f}
		if !g.allows(f) || race.end() > g.episodeEnd {
			misses++
			continue
		}
		s = append(s, race)
		if cause.Fault != nil {
			s = append(s, cause)
		}
		at = race.end()
	}
	g.timedEntries = append(g.timedEntries, xslices.Filter(s, func(e Entry) bool { return e.For > 0 })...)
	return s
}
