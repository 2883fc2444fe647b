package nemesis

import (
	"math/rand/v2"
	"slices"
	"sync/atomic" //tidy:sync the requests to a real system run in parallel
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Under random faults, a change of a region seldom finds a replica in an unusual state. The step pairs
// constructs such meetings. Each of its rounds selects a region and one replica, the victim, and
// chooses these dimensions independently:
//
//  1. The victim enters one of the replicaStates. Sometimes a second replica enters another.
//  2. The region undergoes a few regionChanges. The first may be under way before the state begins.
//  3. The state ends. The victim may need a snapshot by then, may lose power, or may catch up in some
//     regions before others.
//  4. The victim becomes the leader, and the parts of the region merge again, so that any wrong state
//     of its replicas has an effect. Sometimes a merge is obstructed for so long that it must be given up.
//
// The clients use the region throughout, and send some of their requests to the victim. The step does
// not know which pairs a system refuses, because the refusals need tests too.

const (
	// pairRounds is the number of rounds for a target.ReplicaWatch. Any other target gets one, because
	// its rounds take many election times.
	pairRounds = 3
	// A round has several changes, because they cost little once the state is reached.
	roundChangesMin = 3
	roundChangesMax = 5
	// pairWaitElections bounds the long waits, in election times. The step continues after them,
	// because it is not the step that checks deadlines.
	pairWaitElections = 5
	// pairDrainElections bounds the wait for the last requests of a round, in election times.
	pairDrainElections = 100
	// pairVisitsPerElection is the rate of the clients' requests between the changes.
	pairVisitsPerElection = 6
	// pairPollsPerElection is how often a round checks a condition of a target.ReplicaWatch.
	pairPollsPerElection = 30
	// staleElectionsMax bounds the time for which the victim is left alone with its stale replicas.
	// It lets them campaign, and query PD.
	staleElectionsMax = 5
)

// Each of these variations occurs in one of that many cases.
const (
	commonOdds      = 3  // a common state or change is as eligible as any other
	underWayOdds    = 3  // the first change is under way before the state begins
	secondStateOdds = 6  // a second replica is in an unusual state
	otherPartOdds   = 5  // a later change affects any part of the original region
	activePDOdds    = 4  // PD may repair the region during the round
	outrunOdds      = 3  // the logs are compacted before the release
	neglectOdds     = 20 // the release is late
	partialOdds     = 6  // one region catches up after the others
	hibernationOdds = 4  // the victim is a hibernating replica, if there is one
	crashOdds       = 5  // the victim loses power at the release
	obstructionOdds = 16 // a merge is obstructed after the release
)

// The actions of a round have fixed numbers, to which each later round adds roundActions.
const (
	prepareAction = iota + 1
	stateAction
	secondStateAction
	firstChangeAction
)

const (
	outrunAction = firstChangeAction + roundChangesMax + iota
	neglectAction
	partialAction
	crashAction
	leadAction
	reuniteAction
	obstructAction
	roundActions = 20
)

// pairRound is the state of one round. Only the step's own proc may use it.
type pairRound struct {
	// Administrator describes the current action.
	Administrator
	// base is added to the numbers of the actions.
	base int
	// watch is nil if the target cannot inspect its replicas.
	watch target.ReplicaWatch
	// original is the region at the start of the round.
	original target.Region
	// focus is the last known state of the region that the actions affect.
	focus target.Region
	// merges is set if the round's changes include a merge.
	merges bool
	// lasting holds the faults that maintain the states.
	lasting []Injection
	// meanwhile, unless it is nil, must be called while the next change is under way.
	meanwhile func()
	// leave ends the visits of the clients.
	leave func()
	// requests counts the requests in progress.
	requests atomic.Int32
}

// RunPairs performs the step pairs. It returns the reason why the cluster is unfit for the step, or "".
func RunPairs(p world.Proc, in *Injector) (unfit string) {
	if len(in.RegionsWithSpareReplica()) == 0 {
		return "no region can continue without one of its replicas"
	}
	states := xslices.Filter(replicaStates, func(s replicaState) bool { return in.canInjectAll(s.needs) })
	isPossible := func(c regionChange) bool { return slices.ContainsFunc(c.needsOneOf, in.CanInject) }
	changes := xslices.Filter(regionChanges, isPossible)
	if len(states) == 0 || len(changes) == 0 {
		return "the possible faults cannot both disturb a replica and change its region"
	}
	rounds := 1
	watch, ok := target.As[target.ReplicaWatch](in.target)
	if ok {
		rounds = pairRounds
	}
	for i := range rounds {
		r := &pairRound{Administrator: Administrator{Injector: in, Proc: p}, base: i * roundActions, watch: watch}
		if rng := in.Step.Rand(r.base); r.isPlanned() && r.chooseVictim(rng) {
			r.run(rng, states, changes)
		}
	}
	return ""
}

func (in *Injector) canInjectAll(faults []Fault) bool {
	return xslices.Count(faults, in.CanInject) == len(faults)
}

// isPlanned reports whether the plan has any action of the round.
func (r *pairRound) isPlanned() bool {
	isOwn := func(action int) bool { return action > r.base && action <= r.base+roundActions }
	return r.Step.Only == nil || slices.ContainsFunc(r.Step.Only, isOwn)
}

// chooseVictim selects a region and one of its voting followers, and reports whether there is one.
func (r *pairRound) chooseVictim(rng *rand.Rand) (ok bool) {
	var candidates []target.Region
	isFit := func() bool {
		candidates = xslices.Filter(r.RegionsWithSpareReplica(), func(c target.Region) bool { return !c.Merging })
		return len(candidates) > 0
	}
	if !isFit() {
		r.Note(r.base+prepareAction, phrase.Format("waits for a region with a spare replica"))
	}
	if !r.within(pairWaitElections*r.Election, isFit) {
		return false
	}
	// Later choices must not depend on the number of regions.
	r.original = nth(candidates, rng.Uint64())
	r.focus = r.original
	r.Victim = nth(r.bystanders(), rng.Uint64())
	return true
}

// run performs the round, and heals its faults.
func (r *pairRound) run(rng *rand.Rand, states []replicaState, possible []regionChange) {
	chosen := sample(rng, states, 2, func(s replicaState) bool { return s.common })
	state, second := chosen[0], chosen[len(chosen)-1]
	changes := sample(rng, possible, xrand.Between(rng, roundChangesMin, roundChangesMax),
		func(c regionChange) bool { return c.common })
	// A source does not freeze once one of its replicas has missed another change.
	if i := slices.IndexFunc(changes, func(c regionChange) bool { return c.merges }); i > 0 && xrand.OneIn(rng, 2) {
		changes[0], changes[i] = changes[i], changes[0]
	}
	r.merges = slices.ContainsFunc(changes, func(c regionChange) bool { return c.merges })
	if xrand.OneIn(rng, hibernationOdds) && r.findHibernating() {
		state, r.merges = hibernation, false // a split for a new neighbor would wake the region
	}
	r.visit()
	defer func() { r.leave() }()

	r.act(prepareAction, "prepares the region", func() { r.prepare(state) })
	enter := func() { r.act(stateAction, "aims for the state "+string(state.name), func() { r.enter(state) }) }
	isLate := (xrand.OneIn(rng, underWayOdds) && !state.needsProgress) || state.blocksChanges
	if !isLate {
		enter()
	}
	if xrand.OneIn(rng, secondStateOdds) {
		r.act(secondStateAction, "aims for the state "+string(second.name)+" of another replica", func() {
			if others := r.bystanders(); len(others) > 0 {
				defer func(first world.NodeID) { r.Victim = first }(r.Victim)
				r.Victim = xrand.Pick(r.Rand, others...)
				r.enter(second)
			}
		})
	}
	for i, c := range changes {
		if isLate && (i == 0 || state.blocksChanges) {
			r.meanwhile = enter
		}
		r.act(firstChangeAction+i, "aims for "+c.name, func() { r.change(c, i > 0) })
		r.interject()
		if state.blocksChanges {
			r.healStates()
		}
		if r.requests.Load() > 1 {
			break // the region makes no progress
		}
	}
	r.release(rng, xrand.Pick(rng, possible...))
	r.finish(rng)
}

// sample returns up to n different elements in a random order. It often passes over the common ones.
func sample[T any](rng *rand.Rand, all []T, n int, isCommon func(T) bool) []T {
	var preferred, others []T
	for _, i := range rng.Perm(len(all)) {
		if isCommon(all[i]) && !xrand.OneIn(rng, commonOdds) {
			others = append(others, all[i])
		} else {
			preferred = append(preferred, all[i])
		}
	}
	return append(preferred, others...)[:min(n, len(all))]
}

// act records and performs a numbered action, unless the plan omits it or the run has failed. Actions may
// be nested.
func (r *pairRound) act(number int, what string, perform func()) {
	number += r.base
	if !r.Step.Performs(number) || r.Failed() {
		return
	}
	defer func(action int, rng *rand.Rand) { r.Action, r.Rand = action, rng }(r.Action, r.Rand)
	r.Action, r.Rand = number, r.Step.Rand(number)
	victim := phrase.Node(r.Victim, NameOf(r.target, r.Victim))
	r.Note(number, phrase.Format("%s (%s on %s)", what, phrase.Region(r.region().ID), victim))
	perform()
}

// visit sends the clients to the region and the victim.
func (r *pairRound) visit() {
	at := target.Change{Nodes: []world.NodeID{r.Victim}}
	r.leave = r.Visit(target.Visit{Change: at, Pause: r.Election / pairVisitsPerElection}, r.original)
}

// prepare creates a neighbor while the victim can still take part in that, and usually keeps PD from
// undoing the round's changes.
func (r *pairRound) prepare(state replicaState) {
	if _, ok := r.neighbor(r.region()); !ok && (r.merges || state.merges) {
		r.request(r.region(), func(a *Administrator, g target.Region) Injection { return a.splitInto(g, 3) })
		r.awaitLeaders()
	}
	if !xrand.OneIn(r.Rand, activePDOdds) {
		r.Do(MessageDrop{Type: operatorMessages})
	}
}

// change performs a change, which may affect another part of the original region if mayStray is set.
func (r *pairRound) change(c regionChange, mayStray bool) {
	if parts := r.parts(); xrand.OneIn(r.Rand, otherPartOdds) && mayStray && len(parts) > 0 {
		defer func(focus target.Region) { r.focus = focus }(r.focus)
		r.focus = xrand.Pick(r.Rand, parts...)
	}
	r.within(pairWaitElections*r.Election/2, func() bool { return r.region().Leader != 0 })
	if r.region().Joint && !c.allowsJoint && !xrand.OneIn(r.Rand, refusalOdds) {
		r.request(r.region(), (*Administrator).leaveJoint)
	}
	c.perform(r)
}

// release ends the states. late is the change that follows a partial release.
func (r *pairRound) release(rng *rand.Rand, late regionChange) {
	if xrand.OneIn(rng, outrunOdds) && has[target.Internals](r.target) {
		r.act(outrunAction, "aims for a catch-up by snapshots", func() {
			compacts := func(g target.Region) bool { return g.ID == r.focus.ID || xrand.OneIn(r.Rand, 2) }
			r.CompactLogs(xslices.Filter(r.parts(), compacts)...)
		})
	}
	if xrand.OneIn(rng, partialOdds) && r.CanInject(anyDrop) {
		r.act(partialAction, "lets all regions but one catch up, and aims for "+late.name, func() {
			r.healStates()
			behind := xrand.Pick(r.Rand, append(r.parts(), r.original)...)
			r.keep(MessageDrop{Type: LogMessages, Region: behind.ID, To: uint64(r.Victim)})
			r.keep(MessageDrop{Type: snapshotMessages, Region: behind.ID, To: uint64(r.Victim)})
			r.Proc.Sleep(xrand.Between(r.Rand, 0, r.Election))
			r.change(late, true /* mayStray */)
		})
	}
	if xrand.OneIn(rng, neglectOdds) {
		r.act(neglectAction, "leaves the replica alone", func() {
			r.Proc.Sleep(xrand.Between(r.Rand, r.Election, staleElectionsMax*r.Election))
		})
	}
	if xrand.OneIn(rng, crashOdds) && r.CanInject(anyKill) {
		r.act(crashAction, "aims for a crash while the replica catches up", func() {
			// Each halving of the delay is equally likely, down to the time of a single sync.
			const halvingsMax = 8
			r.healStates()
			r.Proc.Sleep(xrand.Between(r.Rand, 0, r.Election>>r.Rand.IntN(halvingsMax)))
			r.restart(r.Victim)
		})
	}
	r.healStates()
}

func (r *pairRound) healStates() {
	for _, fault := range r.lasting {
		fault.Heal(r.Proc)
	}
	r.lasting = nil
}

// finish uses the recovered replica, and heals all faults. Its merges also keep the regions few.
func (r *pairRound) finish(rng *rand.Rand) {
	drain := func() { r.within(pairDrainElections*r.Election, func() bool { return r.requests.Load() == 0 }) }
	r.act(leadAction, "uses the recovered replica", r.makeVictimLead)
	drain()
	r.HealAll(r.Proc)
	if xrand.OneIn(rng, obstructionOdds) && r.canInjectAll([]Fault{anyDrop, TransferLeader{}, Merge{}}) {
		r.act(obstructAction, "aims for a merge that its target cannot complete", r.obstructMerge)
	}
	if parts := r.parts(); len(parts) > 1 && r.CanInject(Merge{}) {
		r.act(reuniteAction, "merges the parts of the region", func() {
			for _, part := range parts[1:] {
				r.request(part, xrand.Pick(r.Rand, (*Administrator).mergeOut, (*Administrator).mergeIn))
			}
		})
	}
	drain()
}

// region returns the current state of the region in focus or, after a merge, of its successor.
func (r *pairRound) region() target.Region {
	if now, ok := regionByID(r.target, r.focus.ID); ok {
		r.focus = now
	} else if successor := r.RegionAt(r.focus.Start); successor.ID != 0 {
		r.focus = successor
	}
	return r.focus
}

// parts returns the regions that now hold the keys of the original one.
func (r *pairRound) parts() []target.Region { return r.regionsIn(r.original.Start, r.original.End) }

// bystanders returns the voters other than the leader and the victim.
func (r *pairRound) bystanders() []world.NodeID {
	g := r.region()
	return without(g.Voters(), []world.NodeID{g.Leader, r.Victim})
}

// within waits until done holds, and reports whether it did so within the limit and before any violation.
func (r *pairRound) within(limit time.Duration, done func() bool) bool {
	every := r.Election / pairPollsPerElection
	if r.watch == nil {
		every = r.Election / pollsPerElection
	}
	return waitUntil(r.Proc, limit, every, func() bool { return r.Failed() || done() }) && !r.Failed()
}

// patience returns the time within which the target performs a change that nothing obstructs.
func (r *pairRound) patience() time.Duration {
	if r.watch == nil {
		return pairWaitElections * r.Election
	}
	return r.Election / 2
}

// awaitLeaders waits briefly until each part has a leader, and then lets those reach their followers.
func (r *pairRound) awaitLeaders() {
	r.within(r.patience(), func() bool {
		return !slices.ContainsFunc(r.parts(), func(g target.Region) bool { return g.Leader == 0 })
	})
	r.Proc.Sleep(r.Election / pollsPerElection)
}

// adminRequest is like Operation.Request.
type adminRequest func(*Administrator, target.Region) Injection

// start sends a request for a region in a proc of its own. The result is set once that has returned.
func (r *pairRound) start(g target.Region, send adminRequest) *atomic.Pointer[Injection] {
	a := r.Administrator
	a.Rand = rand.New(rand.NewPCG(r.Rand.Uint64(), 0))
	result := new(atomic.Pointer[Injection])
	r.requests.Add(1)
	r.Go(func(p world.Proc) {
		defer r.requests.Add(-1)
		a.Proc = p
		if now, ok := regionByID(a.target, g.ID); ok {
			result.Store(new(send(&a, now)))
		} else {
			result.Store(new(a.Do(nil)))
		}
	})
	return result
}

// request sends a request, and reports whether it has taken effect promptly. A request that a state
// obstructs continues, and may succeed at the release.
func (r *pairRound) request(g target.Region, send adminRequest) (tookEffect bool) {
	return r.awaitResult(r.start(g, send))
}

// awaitResult is the second half of request.
func (r *pairRound) awaitResult(result *atomic.Pointer[Injection]) (tookEffect bool) {
	return r.within(r.patience(), func() bool { return result.Load() != nil }) && result.Load().TookEffect
}

// propose is like start, and waits until a leader has proposed a change of the region.
func (r *pairRound) propose(g target.Region, send adminRequest) *atomic.Pointer[Injection] {
	var proposed atomic.Bool
	if feed, ok := target.As[target.ChangeFeed](r.target); ok {
		defer feed.WatchChanges(func(c target.Change) {
			if c.Proposed && (c.Region == g.ID || c.Other == g.ID) {
				proposed.Store(true)
			}
		})()
	}
	result := r.start(g, send)
	r.within(r.patience(), func() bool { return r.watch == nil || proposed.Load() || result.Load() != nil })
	return result
}

// interject calls meanwhile, unless that has been done.
func (r *pairRound) interject() {
	if meanwhile := r.meanwhile; meanwhile != nil {
		r.meanwhile = nil
		meanwhile()
	}
}
