package nemesis

import (
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Under random faults, a replica seldom misses more than one change of its region, and nearly always
// catches up from the log before anything is asked of it. The step straggler chooses each dimension
// independently, for one store and a few adjacent regions:
//
//  1. The store becomes absent in one of several ways.
//  2. It misses a sequence of splits, merges and membership changes.
//  3. Some of the regions compact their logs, so that the store needs their snapshots.
//  4. The store returns, but one region or all of them still cannot catch up.
//  5. Something is asked of its replicas: before, while and after they catch up.
//
// The clients use the regions throughout, and send some of their requests to that store.

const (
	// stragglerRegions is the number of adjacent regions with which the step starts.
	stragglerRegions = 3
	// missedChangesMax bounds the number of changes that the store misses.
	missedChangesMax = 4
	// lateDemandsMax bounds the number of demands while the store cannot catch up.
	lateDemandsMax = 3
	// changeAttemptsMax bounds the requests for one change. A new leader rejects the first.
	changeAttemptsMax = 3
	// stragglerWaitElections bounds each wait for the regions, in election times. The step continues
	// after it, because it is not the step that checks deadlines.
	stragglerWaitElections = 5
	// staleElectionsMax bounds the time for which the store is left alone with its stale replicas. It
	// lets them campaign, and query PD.
	staleElectionsMax = 5
	// stragglerVisitsPerElection is the rate of the clients' requests between the changes.
	stragglerVisitsPerElection = 6
	// stragglerPauseDivisor divides an election time to bound the pause between two demands. A leader
	// may or may not find the store's position meanwhile.
	stragglerPauseDivisor = 3
	// In one of allRegionsOdds cases, the store gets the log of no region.
	allRegionsOdds = 3
)

// missedChanges lists the changes that the store may miss. Merges are frequent, because they fail
// once the store has missed another change of the source.
var missedChanges = []Operation{
	MergeOutOperation, MergeOutOperation, MergeOutOperation, MergeInOperation, MergeInOperation, RollbackOperation,
	SplitOperation, SplitOperation, SplitOperation,
	addLearnerOperation, DemoteOperation, RemoveOperation, replaceOperation, TransferOperation,
}

// stragglerDemands lists what is asked of the store's replicas, in addition to the clients' requests. A
// transfer between the other stores requests a vote.
var stragglerDemands = []Operation{
	TransferOperation, TransferOperation, leadOperation, restartOperation, restartOperation, neglectOperation,
	MergeOutOperation, MergeInOperation, SplitOperation,
}

// These operations concern only the victim.
var (
	leadOperation    = Operation{Name: "leader transfer", Request: (*Administrator).makeVictimLead}
	restartOperation = Operation{Name: "restart", Request: (*Administrator).restartVictim}
	neglectOperation = Operation{Name: "wait", Request: (*Administrator).neglectVictim}
)

// straggler is the state of the step.
type straggler struct {
	*Injector
	p world.Proc
	// rng makes the choices that belong to no numbered action.
	rng *rand.Rand
	// victim is the store that lags.
	victim world.NodeID
	// start and end bound the range of the regions. An empty end is the end of the key space.
	start, end []byte
	// known lists the IDs of all regions that the range has had. The victim may still have any of them.
	known []uint64
	// actions counts the numbered actions, whether or not they were performed.
	actions int
}

// RunStraggler performs the step straggler, and leaves it to the caller to heal its faults. It returns the
// reason why the cluster is unfit for the step, or "".
func RunStraggler(p world.Proc, in *Injector) (unfit string) {
	candidates := in.RegionsWithSpareReplica()
	if len(candidates) == 0 {
		return "no region can continue without one of its replicas"
	}
	rng := in.Step.Rand(0)
	r := xrand.Pick(rng, candidates...)
	s := &straggler{Injector: in, p: p, rng: rng, victim: xrand.Pick(rng, r.Voters()...), start: r.Start, end: r.End}
	absence, victimLeads := s.chooseAbsence()
	visit := target.Visit{Change: target.Change{Nodes: []world.NodeID{s.victim}}, Pause: in.Election / stragglerVisitsPerElection}
	defer in.Visit(visit, r)()

	s.prepare(r, victimLeads)
	endAbsence := absence()
	for range 1 + rng.IntN(missedChangesMax) {
		s.awaitOthers()
		s.perform(missedChanges)
	}
	s.awaitOthers()
	s.compactLogs()

	endAbsence()
	endDelay := s.dropLogs()
	for range 1 + rng.IntN(lateDemandsMax) {
		s.pause()
		s.perform(stragglerDemands)
	}
	s.pause()
	endDelay()
	s.pause()
	s.perform(stragglerDemands)
	s.useRecoveredReplicas()
	return ""
}

// chooseAbsence returns the function that makes the victim miss changes. leads is set if the victim
// should lead one of the regions when that begins.
func (s *straggler) chooseAbsence() (begin func() (end func()), leads bool) {
	type way struct {
		// fault is the fault or, for a drop, an example of it.
		fault Fault
		leads bool
	}
	drop := way{fault: MessageDrop{Type: LogMessages}}
	// The others commit the entries of a deaf leader, which does not learn their outcome.
	deafness := Partition{First: rest, Second: Store(s.victim), OneWay: true, PD: SideBoth, Clients: SideBoth}
	ways := filter([]way{
		drop,
		drop,
		{fault: Isolation(s.target, s.victim)},
		{fault: PowerLoss(s.target, s.victim)},
		{fault: deafness, leads: true},
	}, func(w way) bool { return s.CanInject(w.fault) })
	if len(ways) == 0 {
		return s.dropLogs, false // which then does nothing
	}
	chosen := xrand.Pick(s.rng, ways...)
	if chosen == drop {
		return s.dropLogs, false
	}
	return func() func() { return s.injectAll(chosen.fault) }, chosen.leads
}

// injectAll injects faults that belong to no numbered action, and returns the function that heals them.
func (s *straggler) injectAll(faults ...Fault) (heal func()) {
	var injections []Injection
	for _, f := range faults {
		injections = append(injections, s.Inject(s.p, 0 /* action */, f))
	}
	return func() {
		for _, i := range injections {
			i.Heal(s.p)
		}
	}
}

// regions returns the current regions in the step's range.
func (s *straggler) regions() []target.Region {
	regions := s.regionsIn(s.start, s.end)
	for _, r := range regions {
		if !slices.Contains(s.known, r.ID) {
			s.known = append(s.known, r.ID)
		}
	}
	return regions
}

// run calls f as the next numbered action, unless the plan omits that action or the run has failed.
func (s *straggler) run(f func(*Administrator)) {
	s.actions++
	if s.Step.Performs(s.actions) && !s.Failed() {
		rng := s.Step.Rand(s.actions)
		f(&Administrator{Injector: s.Injector, Proc: s.p, Action: s.actions, Rand: rng, Victim: s.victim})
	}
}

// perform performs one of the operations on a random region, unless none applies.
func (s *straggler) perform(operations []Operation) {
	s.run(func(a *Administrator) {
		regions := s.regions()
		if len(regions) == 0 {
			return
		}
		key := xrand.Pick(a.Rand, regions...).Start
		attempts := 0
		for _, i := range a.Rand.Perm(len(operations)) {
			result := a.Perform(operations[i], key)
			for ; result.Err != nil && attempts < changeAttemptsMax-1; attempts++ {
				result = a.Perform(operations[i], key)
			}
			if result.Skipped == "" {
				return
			}
		}
	})
}

// prepare splits r, so that it yields neighbors on the same stores. The victim then leads one part if
// victimLeads is set, and none otherwise.
func (s *straggler) prepare(r target.Region, victimLeads bool) {
	s.run(func(a *Administrator) {
		a.splitInto(r, stragglerRegions)
		s.await(s.p, stragglerWaitElections, func() bool {
			return !slices.ContainsFunc(s.regions(), func(part target.Region) bool { return part.Leader == 0 })
		})
		for i, part := range s.regions() {
			switch part = s.RegionAt(part.Start); {
			case victimLeads && i == 0:
				a.makeVictimLead(part)
			case part.Leader == s.victim:
				a.transfer(part)
			}
		}
	})
}

// dropLogs keeps one of the regions, or all, from catching up on the victim. Heartbeats still arrive.
func (s *straggler) dropLogs() (end func()) {
	s.regions()
	// One number makes both choices, so that later choices do not depend on the number of regions.
	choice := s.rng.Uint64()
	var region uint64
	if len(s.known) > 0 && choice%allRegionsOdds > 0 {
		region = nth(s.known, choice/allRegionsOdds)
	}
	return s.injectAll(
		MessageDrop{Type: LogMessages, Region: region, To: uint64(s.victim)},
		MessageDrop{Type: SnapshotMessages, Region: region, To: uint64(s.victim)},
	)
}

// awaitOthers waits until each region has a leader other than the victim, and has completed its merge
// or joint change.
func (s *straggler) awaitOthers() {
	isUnsettled := func(r target.Region) bool { return r.Leader == 0 || r.Leader == s.victim || r.Merging || r.Joint }
	s.await(s.p, stragglerWaitElections, func() bool { return !slices.ContainsFunc(s.regions(), isUnsettled) })
}

// compactLogs makes none, some or all of the regions compact their logs.
func (s *straggler) compactLogs() {
	s.run(func(a *Administrator) {
		percent := xrand.Pick(a.Rand, 0, 50, 100)
		a.CompactLogs(filter(s.regions(), func(target.Region) bool { return a.Rand.IntN(100) < percent })...)
	})
}

// The clients write to a region for an election time divided by compactionDivisor, compactionVisits times,
// while it compacts its log.
const (
	compactionDivisor = 4
	compactionVisits  = 4
)

// CompactLogs makes the lagging replicas of some regions need snapshots, if the target can do that. The
// clients wake the regions, and write the entries that those replicas miss.
func (a *Administrator) CompactLogs(regions ...target.Region) {
	logs, ok := target.As[target.Internals](a.target)
	if !ok || len(regions) == 0 {
		return
	}
	period := a.Election / compactionDivisor
	for _, r := range regions {
		defer a.Visit(target.Visit{Pause: period / compactionVisits}, r)()
	}
	a.Proc.Sleep(period)
	for _, r := range regions {
		if err := logs.ForceCompaction(r.ID); err != nil {
			a.Note(a.Action, phrase.Format("fails to make %s compact its log: %v", phrase.Region(r.ID), err))
			return // the replicas then catch up from the log
		}
		a.Note(a.Action, phrase.Format("makes %s compact its log", phrase.Region(r.ID)))
	}
	a.Proc.Sleep(period)
}

// pause waits for a short random time.
func (s *straggler) pause() {
	s.p.Sleep(time.Duration(s.rng.Int64N(int64(s.Election / stragglerPauseDivisor))))
}

// useRecoveredReplicas makes the victim lead each region once it has caught up, and then changes one.
// Any wrong state of its replicas thus affects the whole region.
func (s *straggler) useRecoveredReplicas() {
	s.run(func(a *Administrator) {
		end := s.p.Now().Add(stragglerWaitElections * s.Election)
		for _, r := range s.regions() {
			for a.Perform(leadOperation, r.Start).Err != nil && s.p.Now() < end && !s.Failed() {
				s.p.Sleep(s.Election / stragglerPauseDivisor)
			}
		}
	})
	s.perform([]Operation{MergeOutOperation, MergeInOperation})
}

// makeVictimLead transfers the leadership of a region to the victim.
func (a *Administrator) makeVictimLead(r target.Region) Injection {
	return a.Do(transferTo(a.target, r, a.Victim))
}

// restartVictim briefly cuts the victim's power.
func (a *Administrator) restartVictim(target.Region) Injection {
	loss := a.Do(PowerLoss(a.target, a.Victim))
	loss.Heal(a.Proc)
	return loss
}

// neglectVictim only waits.
func (a *Administrator) neglectVictim(target.Region) Injection {
	wait := time.Duration(1+a.Rand.IntN(staleElectionsMax)) * a.Election
	a.Note(a.Action, phrase.Format("waits for %v", wait))
	a.Proc.Sleep(wait)
	return Injection{}
}
