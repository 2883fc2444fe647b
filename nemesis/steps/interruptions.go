package steps

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync/atomic" //tidy:sync the requests to a real system run in parallel
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Random faults seldom meet a change of a region, which takes milliseconds. Each round of the step
// interruptions constructs one such meeting, which a Cell names:
//
//  1. A change begins. At the moment at which it reaches the cell's state, the node with the cell's
//     role, the victim, becomes absent. Sometimes a second replica does too.
//  2. The region undergoes further regionChanges.
//  3. The victim returns. It may need a snapshot by then, may lose power, or may catch up in some
//     regions before others.
//  4. The victim becomes the leader and serves reads, and the parts of the region merge again, so that
//     any wrong state of its replicas has an effect.
//
// The clients use the region throughout, and send some of their requests to the victim. The step does
// not know which changes a system refuses, because the refusals need tests too.
//
// Successive seeds continue where the previous one has stopped, because independent choices would
// need six times as many runs to leave no cell empty. A corrupt replica is not among the absences,
// because its region must not lose another.

const (
	// simulatedRounds is the number of rounds for the simulated store. A server gets one, because its
	// rounds take many election times.
	simulatedRounds = 8
	// provocationsMax bounds the attempts of a round to reach its state. A server gets one.
	provocationsMax = 4
	// longChangesMax bounds the changes during a long absence. A brief one has one.
	longChangesMax = 3
	// longAbsenceElections is the default length of a long absence, in election times.
	longAbsenceElections = 4
	// roundWaitElections bounds the long waits, in election times. The step continues after them,
	// because it is not the step that checks deadlines.
	roundWaitElections = 5
	// roundDrainElections bounds the wait for the last requests of a round, in election times.
	roundDrainElections = 100
	// roundVisitsPerElection is the rate of the clients' requests between the changes.
	roundVisitsPerElection = 6
	// simulatedPollsPerElection is how often a round checks a condition of the simulated store.
	simulatedPollsPerElection = 30
)

// Each of these variations occurs in one of that many cases.
const (
	commonOdds      = 3  // a common change is as eligible as any other
	otherPartOdds   = 5  // a later change affects any part of the original region
	activePDOdds    = 3  // PD may repair the region during the round
	outrunOdds      = 3  // the logs are compacted before the end of a brief absence, or not before that of a long one
	obstructionOdds = 32 // a merge is obstructed after the round
)

// Interruptions configures the step.
type Interruptions struct {
	// LongAbsence is the length of a long absence. Zero means a few election times.
	LongAbsence time.Duration
	// Paired gives each round a second fault, and favors rare courses; see interruptions_pairs.go.
	Paired bool
}

// roundOdds holds the odds of the variations that paired rounds have more often.
type roundOdds struct {
	secondVictim int // a second replica is absent
	partial      int // one region catches up after the others
	crash        int // the victim loses power after its return
}

var plainOdds = roundOdds{secondVictim: 8, partial: 6, crash: 5}

// The actions of a round have fixed numbers, to which each later round adds roundActions.
const (
	quietPDAction = iota + 1
	provokeAction
	absenceAction
	secondVictimAction
	firstChangeAction
)

const (
	outrunAction = firstChangeAction + longChangesMax + iota
	outlastAction
	partialAction
	crashAction
	leadAction
	obstructAction
	reuniteAction
	pairAction
	roundActions = 20
)

// interruption is the state of one round. Only the step's own proc may use it.
type interruption struct {
	// Administrator describes the current action. Its Victim is a follower until a store is absent.
	Administrator
	Interruptions
	odds roundOdds
	cell Cell
	// base is added to the numbers of the actions.
	base int
	// original is the region at the start of the round.
	original target.Region
	// focus is the last known state of the region that the actions affect.
	focus target.Region
	// partner is the store with targetRole in the change that was prepared last, or 0.
	partner world.NodeID
	// other is the ID of the target of the interrupted merge, or 0.
	other uint64
	// pending holds the result of the request that is to be interrupted.
	pending atomic.Pointer[atomic.Pointer[nemesis.Injection]]
	// absentSince is the time at which the absence began.
	absentSince world.Time
	// lasting holds the faults that end with the absence.
	lasting []nemesis.Injection
	// leave ends the visits of the clients.
	leave func()
	// requests counts the requests in progress.
	requests atomic.Int32
}

// InterruptionTurns is the number of turns that the seed of the step can express. The remainder of the
// seed is the turn, and successive turns continue with the following cells.
const InterruptionTurns = 100_000

// RunInterruptions performs the step interruptions. The result has an element for each cell that the step has
// attempted, by its name, which counts the rounds in which the fault has met the state. unfit is the reason
// why the cluster is unfit for the step, or "".
func RunInterruptions(p world.Proc, in *nemesis.Injector, options Interruptions) (met map[string]int, unfit string) {
	if len(in.RegionsWithSpareReplica()) == 0 {
		return nil, "no region can continue without one of its replicas"
	}
	cells := newTour(in)
	if len(cells.states) == 0 || len(cells.absences) == 0 {
		return nil, "the possible faults cannot both begin a change and make a node absent"
	}
	rounds, odds := simulatedRounds, plainOdds
	if options.Paired {
		rounds, odds = pairedRounds, pairedOdds
	}
	if target.IsPaced(in.Target) {
		rounds = 1
	}
	met = map[string]int{}
	for i := range rounds {
		cell, state, way := cells.at(in.Step.Seed%InterruptionTurns*uint64(rounds) + uint64(i))
		r := &interruption{Injector: in, Proc: p, Interruptions: options, odds: odds, cell: cell, base: i * roundActions}
		rng := in.Step.Rand(r.base)
		if !r.isPlanned() || !r.chooseRegion(rng) {
			continue
		}
		r.visit()
		r.quietPD(rng)
		met[cell.String()] += 0
		if r.interrupt(state, way) {
			met[cell.String()]++
		}
		r.moveOn(rng)
		disarm := r.armSecondFault(cells)
		r.release(rng)
		r.finish(rng, disarm)
		r.leave()
	}
	return met, ""
}

// isPlanned reports whether the plan has any action of the round.
func (r *interruption) isPlanned() bool {
	isOwn := func(action int) bool { return action > r.base && action <= r.base+roundActions }
	return r.Step.Only == nil || slices.ContainsFunc(r.Step.Only, isOwn)
}

// chooseRegion selects a region and one of its voting followers, and reports whether there is one.
func (r *interruption) chooseRegion(rng *rand.Rand) (ok bool) {
	var candidates []target.Region
	isFit := func() bool {
		candidates = xslices.Filter(r.RegionsWithSpareReplica(), func(c target.Region) bool { return !c.Merging })
		return len(candidates) > 0
	}
	if !isFit() {
		r.Note(r.base+provokeAction, phrase.Format("waits for a region with a spare replica"))
	}
	if !r.within(roundWaitElections*r.Election, isFit) {
		return false
	}
	// Later choices must not depend on the number of regions.
	r.original = xslices.Nth(candidates, rng.Uint64())
	r.focus = r.original
	r.Victim = xslices.Nth(r.bystanders(), rng.Uint64())
	return true
}

// quietPD usually keeps PD from undoing the round's changes.
func (r *interruption) quietPD(rng *rand.Rand) {
	if !xrand.OneIn(rng, activePDOdds) && r.CanInject(anyDrop) {
		r.act(quietPDAction, "keeps PD's commands from the stores", func() {
			r.Do(catalog.MessageDrop{Type: operatorMessages})
		})
	}
}

// moveOn changes the region while the victim is absent, and waits until a long absence is over.
func (r *interruption) moveOn(rng *rand.Rand) {
	if xrand.OneIn(rng, r.odds.secondVictim) {
		r.act(secondVictimAction, "makes another replica absent", func() {
			if others := r.bystanders(); len(others) > 0 {
				way := xrand.Pick(r.Rand, absences...)
				r.keep(way.faults(followerRole, xrand.Pick(r.Rand, others...), r.Election)...)
			}
		})
	}
	count := 1
	if r.cell.Long {
		count = xrand.Between(rng, 1, longChangesMax)
	}
	for i, c := range r.chooseChanges(rng, count) {
		if r.requests.Load() > 2 {
			break // the region makes no progress
		}
		r.act(firstChangeAction+i, "aims for "+c.name, func() { r.change(c, i > 0) })
	}
	if xrand.OneIn(rng, outrunOdds) != r.cell.Long && target.Has[target.Internals](r.Target) {
		r.act(outrunAction, "aims for a catch-up by snapshots", func() {
			compacts := func(g target.Region) bool { return g.ID == r.focus.ID || xrand.OneIn(r.Rand, 2) }
			r.CompactLogs(xslices.Filter(r.parts(), compacts)...)
		})
	}
	if r.cell.Long {
		r.act(outlastAction, "lets the absence outlast the timeouts", func() {
			r.leave() // the region may hibernate
			length := cmp.Or(r.LongAbsence, longAbsenceElections*r.Election)
			fault.WaitUntil(r.Proc, r.absentSince.Add(length).Sub(r.Proc.Now()), r.Election, r.Failed)
			r.visit()
		})
	}
}

// chooseChanges returns up to n different changes that are possible, in a random order. It often passes
// over the common ones.
func (r *interruption) chooseChanges(rng *rand.Rand, n int) []regionChange {
	var preferred, others []regionChange
	for _, i := range rng.Perm(len(regionChanges)) {
		switch c := regionChanges[i]; {
		case !slices.ContainsFunc(c.needsOneOf, r.CanInject):
		case c.common && !xrand.OneIn(rng, commonOdds):
			others = append(others, c)
		default:
			preferred = append(preferred, c)
		}
	}
	all := append(preferred, others...)
	return all[:min(n, len(all))]
}

// act records and performs a numbered action, unless the plan omits it or the run has failed. Actions may
// be nested.
func (r *interruption) act(number int, what string, perform func()) {
	number += r.base
	if !r.Step.Performs(number) || r.Failed() {
		return
	}
	defer func(action int, rng *rand.Rand) { r.Action, r.Rand = action, rng }(r.Action, r.Rand)
	r.Action, r.Rand = number, r.Step.Rand(number)
	victim := phrase.Node(r.Victim, target.NameOf(r.Target, r.Victim))
	r.Note(number, phrase.Format("%s (%s on %s)", what, phrase.Region(r.region().ID), victim))
	perform()
}

// visit sends the clients to the region and the victim.
func (r *interruption) visit() {
	at := target.Change{Nodes: []world.NodeID{r.Victim}}
	r.leave = r.Visit(target.Visit{Change: at, Pause: r.Election / roundVisitsPerElection}, r.original)
}

// keep injects a random one of the faults that are possible, if any, until the victim returns.
func (r *interruption) keep(alternatives ...fault.Fault) {
	if possible := xslices.Filter(alternatives, r.CanInject); len(possible) > 0 {
		r.lasting = append(r.lasting, r.Do(xrand.Pick(r.Rand, possible...)))
	}
}

// change performs a change, which may affect another part of the original region if mayStray is set.
func (r *interruption) change(c regionChange, mayStray bool) {
	if parts := r.parts(); xrand.OneIn(r.Rand, otherPartOdds) && mayStray && len(parts) > 0 {
		defer func(focus target.Region) { r.focus = focus }(r.focus)
		r.focus = xrand.Pick(r.Rand, parts...)
	}
	if r.cell.Long && len(r.lasting) > 0 {
		// A victim that is merely slow may keep its leadership.
		deposed := r.absentSince.Add(roundWaitElections * r.Election / 2)
		r.within(deposed.Sub(r.Proc.Now()), func() bool { return r.region().Leader != r.Victim && r.focus.Leader != 0 })
	}
	if r.region().Joint && !c.allowsJoint && !xrand.OneIn(r.Rand, refusalOdds) {
		r.request(r.region(), (*Administrator).leaveJoint)
	}
	c.perform(r)
}

// release ends the absence.
func (r *interruption) release(rng *rand.Rand) {
	if late := r.chooseChanges(rng, 1); xrand.OneIn(rng, r.odds.partial) && r.CanInject(anyDrop) {
		r.act(partialAction, "lets all regions but one catch up, and aims for "+late[0].name, func() {
			r.endAbsence()
			behind := xrand.Pick(r.Rand, append(r.parts(), r.original)...)
			r.keep(catalog.MessageDrop{Type: catalog.LogMessages, Region: behind.ID, To: uint64(r.Victim)})
			r.keep(catalog.MessageDrop{Type: snapshotMessages, Region: behind.ID, To: uint64(r.Victim)})
			r.Proc.Sleep(xrand.Between(r.Rand, 0, r.Election))
			r.change(late[0], true /* mayStray */)
		})
	}
	if xrand.OneIn(rng, r.odds.crash) && r.CanInject(anyKill) {
		r.act(crashAction, "aims for a crash while the replica catches up", func() {
			// Each halving of the delay is equally likely, down to the time of a single sync.
			const halvingsMax = 8
			r.endAbsence()
			r.Proc.Sleep(xrand.Between(r.Rand, 0, r.Election>>r.Rand.IntN(halvingsMax)))
			r.Do(catalog.PowerLoss(r.Target, r.Victim)).Heal(r.Proc)
		})
	}
	r.endAbsence()
}

func (r *interruption) endAbsence() {
	for _, fault := range r.lasting {
		fault.Heal(r.Proc)
	}
	r.lasting = nil
}

// finish uses the recovered replica, and heals all faults. Its merges also keep the regions few.
func (r *interruption) finish(rng *rand.Rand, disarm func()) {
	r.act(leadAction, "makes the recovered replica lead", r.makeVictimLead)
	disarm()
	r.drain()
	r.HealAll(r.Proc)
	needs := []fault.Fault{anyDrop, catalog.TransferLeader{}, catalog.Merge{}}
	if xrand.OneIn(rng, obstructionOdds) && xslices.Count(needs, r.CanInject) == len(needs) {
		r.act(obstructAction, "aims for a merge that its target cannot complete", r.obstructMerge)
	}
	if parts := r.parts(); len(parts) > 1 && r.CanInject(catalog.Merge{}) {
		r.act(reuniteAction, "merges the parts of the region", func() {
			for _, part := range parts[1:] {
				r.request(part, xrand.Pick(r.Rand, (*Administrator).mergeOut, (*Administrator).mergeIn))
			}
		})
	}
	r.drain()
}

// drain waits for the requests in progress.
func (r *interruption) drain() {
	r.within(roundDrainElections*r.Election, func() bool { return r.requests.Load() == 0 })
}

// makeVictimLead transfers the leadership of each part in which the victim votes to it, and sends the
// clients there. A replica that has yet to catch up cannot take over, so it tries more than once.
func (r *interruption) makeVictimLead() {
	const attemptsMax = 3
	isDue := func(g target.Region) bool { return g.Leader != r.Victim && slices.Contains(g.Voters(), r.Victim) }
	for i := 0; i < attemptsMax && r.CanInject(catalog.TransferLeader{}) && slices.ContainsFunc(r.parts(), isDue); i++ {
		r.awaitLeaders()
		for _, part := range xslices.Filter(r.parts(), isDue) {
			r.start(part, transferRequest(r.Victim))
		}
		r.drain()
	}
	fault.AttractClients(r.Target, r.region())
	r.Proc.Sleep(r.Election / roundVisitsPerElection)
}

// region returns the current state of the region in focus or, after a merge, of its successor.
func (r *interruption) region() target.Region {
	if now, ok := target.RegionByID(r.Target, r.focus.ID); ok {
		r.focus = now
	} else if successor := r.RegionAt(r.focus.Start); successor.ID != 0 {
		r.focus = successor
	}
	return r.focus
}

// parts returns the regions that now hold the keys of the original one.
func (r *interruption) parts() []target.Region { return r.RegionsIn(r.original.Start, r.original.End) }

// bystanders returns the voters other than the leader and the victim.
func (r *interruption) bystanders() []world.NodeID {
	g := r.region()
	return xslices.Difference(g.Voters(), []world.NodeID{g.Leader, r.Victim})
}

// within waits until done holds, and reports whether it did so within the limit and before any violation.
func (r *interruption) within(limit time.Duration, done func() bool) bool {
	every := r.Election / simulatedPollsPerElection
	if target.IsPaced(r.Target) {
		every = r.Election / nemesis.PollsPerElection
	}
	return fault.WaitUntil(r.Proc, limit, every, func() bool { return r.Failed() || done() }) && !r.Failed()
}

// awaitLeaders waits briefly until each part has a leader, and then lets those reach their followers.
func (r *interruption) awaitLeaders() {
	r.within(r.patience(), func() bool {
		return !slices.ContainsFunc(r.parts(), func(g target.Region) bool { return g.Leader == 0 })
	})
	r.Proc.Sleep(r.Election / nemesis.PollsPerElection)
}
