package generate

import (
	"time"

	"ordeal/internal/xrand"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// On a server that reports its elections, each window is a round like those of a succession, during which
// one part of a node is held. Either a transition runs the rare code in which a goroutine is held, and
// further transitions overtake it:
//
//	+1s for 6s hold-goroutine all in rare code pick(312)
//	+1s for 4s when leading until elected within 6s: partition isolate(matched-store)
//
// Or a busy part falls behind, and a transition overtakes its backlog:
//
//	+1s for 2s when leading within 3s: hold-goroutine follower(0) in busy code pick(75)
//	+1s for 1s when goroutine-held after 0.1s within 3s: partition isolate(held-store)
//	+1s when goroutine-held after 0.6s within 3s: admin-command snapshot leader(0)
//
// A hold at the right place is not enough, because a healthy leader repairs the damage before a
// client sees it. The release therefore has a fixed time, and faults of its own.

const (
	// heldRunShare is the share of the long runs that consist of such rounds alone, if they can hold
	// goroutines. Each round needs a sequence of events, which independent faults mostly prevent.
	heldRunShare = 0.4
	// heldElectionsMax bounds the time for which a hold outlasts the transition of its round, in election
	// times.
	heldElectionsMax = 4
	// One in unusualHoldOdds holds is shorter or longer than an election needs.
	unusualHoldOdds = 4
	// One in otherTransitionOdds holds in rare code is not aimed at an election, which runs the most
	// of that code.
	otherTransitionOdds = 3
	// One in anyReleaseOdds holds has a random end, instead of the one that best exposes its damage.
	anyReleaseOdds = 4
	// One in overtakenElectionOdds holds in a change of leader meets a further transition.
	overtakenElectionOdds = 5
	// One in earlyHoldOdds holds in an election precedes the votes, when nodes have decided nothing yet.
	earlyHoldOdds = 5
	// One in lateReleaseOdds holds continues for long after its node has returned from an absence.
	lateReleaseOdds = 6
	// One in heldCommandOdds commands that may compact the log also waits on the held node.
	heldCommandOdds = 5
	// One in fastReleaseOdds holds ends without slow syncs on its node.
	fastReleaseOdds = 8
)

func (r *round) heldRound() {
	fault.Choose(r.Dice,
		// These two construct the sequences above, which other faults hardly ever produce.
		fault.Weighted(4, r.heldTransition),
		fault.Weighted(4, r.heldLaggard),
		fault.Weighted(1, r.heldLoop),
		fault.Weighted(1, r.heldDevice),
	)()
	r.heldUntil = (r.from + r.length).Truncate(time.Millisecond)
}

// heldTransition holds a goroutine in the code that a transition runs.
func (r *round) heldTransition() {
	hold := catalog.HoldIn(r.Dice, target.RareCode, fault.EveryStore)
	if !r.can(hold) {
		return
	}
	armed := r.Election() / soonDivisor
	var from time.Duration
	if xrand.OneIn(r.Rand, otherTransitionOdds) {
		xrand.Pick(r.Rand,
			func() { r.transfer(armed) },
			func() { r.add(armed, r.briefly(), r.matchingFault(r.variants, isRepeatable)) },
			func() { r.compact(armed) },
			r.disturbedMemberChange,
			func() {
				follower, backlog := r.follower(), r.Election()/backlogDivisor
				r.length = 2 * backlog
				r.add(0, r.length, catalog.Isolate(follower))
				r.compact(backlog)
				from = r.length - armed // the hold begins when the follower catches up
				hold.Nodes = r.MaybeLeader(fault.HeldLeaderOdds, follower)
			},
		)()
	} else {
		r.depose(armed, r.soon())
		if !xrand.OneIn(r.Rand, earlyHoldOdds) {
			hold.Synced = true
			from = r.Election() / backlogDivisor // after the syncs of the old term
		}
		r.length += r.Election() * 2 / 3 // either election may need a second attempt
	}
	if r.term == 0 { // other transitions run less code than an election
		hold.Pick /= 2
	}
	r.length += r.heldTime()
	if r.term == 0 || xrand.OneIn(r.Rand, overtakenElectionOdds) { // a held leader needs no further fault to be deposed
		r.overtake(r.onceHeld)
	}
	r.add(from, r.length-from, hold)
	r.release(r.loseLeader)
}

// heldLoop holds a goroutine in busy code.
func (r *round) heldLoop() {
	hold := catalog.HoldIn(r.Dice, target.BusyCode, r.Store())
	if !r.can(hold) {
		return
	}
	r.overtake(r.onceHeld)
	r.length += r.Election() / backlogDivisor // the loop may be idle at first
	r.add(0, r.length, hold)
	r.release(xrand.Pick(r.Rand, r.loseLeader, r.rotateLeader))
}

// heldLaggard holds busy code of a follower, and isolates that follower until it may need a snapshot. A crash
// would end the hold.
func (r *round) heldLaggard() {
	hold := catalog.HoldIn(r.Dice, target.BusyCode, r.follower())
	isolation := catalog.Isolate(fault.HeldStore)
	if !r.can(hold) || !r.can(isolation) {
		return
	}
	backlog := r.Election() / backlogDivisor
	start := r.queuingTime()
	absent := backlog + r.LogUniform(backlog/4, backlog)
	r.add(0, absent, r.onceHeld(start, isolation))
	for _, command := range r.compactionCommands() {
		r.add(0, 0, r.onceHeld(start+backlog, catalog.AdminCommand{What: command, Nodes: fault.LeaderSelector(0)}))
		if xrand.OneIn(r.Rand, heldCommandOdds) {
			r.add(0, 0, r.onceHeld(start+backlog, catalog.AdminCommand{What: command, Nodes: fault.HeldStore}))
		}
	}
	// After a timeout, the leader would send another snapshot, which repairs the damage of the first.
	present := xrand.Between(r.Rand, backlog, 2*backlog)
	if xrand.OneIn(r.Rand, lateReleaseOdds) {
		present = r.heldTime()
	}
	r.length = start + absent + present
	r.add(0, r.length, r.inTerm(0, hold))
	r.release(r.rotateLeader)
}

// queuingTime returns the time for which work queues up behind a hold, before a fault follows.
func (r *round) queuingTime() time.Duration {
	backlog := r.Election() / backlogDivisor
	return r.LogUniform(backlog/8, backlog/2)
}

// heldDevice holds any other part of a node, such as its disk.
func (r *round) heldDevice() {
	hold := r.matchingFault(r.variants, func(f fault.Fault) bool {
		return nemesis.HoldsWindow(f) && fault.VariantOf(f) != catalog.GoroutinePauses.Name
	})
	if hold == nil {
		return
	}
	r.overtake(r.inTerm)
	r.add(0, r.length, hold)
	r.release(r.loseLeader)
}

// onceHeld returns a fault that follows the start of a goroutine's hold.
func (r *round) onceHeld(after time.Duration, f fault.Fault) fault.When {
	return fault.When{Cond: target.Condition{State: target.GoroutineHeld, After: after.Truncate(time.Millisecond)},
		Fault: f}
}

// heldTime returns a time for which a hold continues. It mostly just suffices for an election, since
// a longer hold leaves time for fewer rounds.
func (r *round) heldTime() time.Duration {
	election := r.Election()
	if xrand.OneIn(r.Rand, unusualHoldOdds) {
		return r.LogUniform(election/2, heldElectionsMax*election)
	}
	return r.LogUniform(election*5/4, 2*election)
}

// overtake adds a transition during a hold, and makes the round long enough for it. during returns a fault
// that follows the start of the hold.
func (r *round) overtake(during func(after time.Duration, f fault.Fault) fault.When) {
	backlog := r.Election() / backlogDivisor
	start := r.queuingTime()
	add := func(after, lasts time.Duration, f fault.Fault) { r.add(0, lasts, during(start+after, f)) }
	length := r.heldTime()
	xrand.Pick(r.Rand,
		// The held node gains or loses the leadership.
		func() {
			for i := range time.Duration(r.Between(1, depositionsMax)) {
				add(i*backlog/2, 0, catalog.TransferLeader{To: r.Ordinal()})
			}
			length /= 2
		},
		func() { add(0, length*3/4, r.absence(fault.LeaderSelector(0))) },
		func() { add(0, length*3/4, catalog.Isolate(fault.HeldStore)) },
		func() {
			add(0, r.briefly(), r.anyFaultOn(fault.HeldStore))
			add(r.upTo(length/2), r.briefly(), r.matchingFault(r.variants, isRepeatable))
		},
	)()
	r.length = max(r.length, start+length)
}

// release adds the faults around the end of the round's hold, and gives the clients time to see the
// result. expose adds those that are the most likely to turn the hold's damage into a failure.
// release cancels a round whose hold does not fit into the run.
func (r *round) release(expose func()) {
	if r.from+r.length > r.End {
		r.length = 0
		return
	}
	if !xrand.OneIn(r.Rand, fastReleaseOdds) {
		// The node would notice at once that its work is obsolete, unless round trips fit into its syncs.
		margin := r.Election() / soonDivisor
		slow := world.DiskFault{Slow: r.LogUniform(margin/8, margin/2)}
		r.add(r.length-margin, 2*margin, catalog.Disk{Nodes: fault.HeldStore, DiskFault: slow})
	}
	if xrand.OneIn(r.Rand, anyReleaseOdds) {
		expose = xrand.Pick(r.Rand, func() {}, r.crashHeldStore, r.loseLeader, r.rotateLeader)
	}
	expose()
	r.length += r.Election() / backlogDivisor
}

// crashHeldStore crashes the held store just before or after the release, so that the held work is
// lost or interrupted.
func (r *round) crashHeldStore() {
	r.add(r.length-r.soon()+r.soon(), faultDurationMin, r.crash(fault.HeldStore))
}

// loseLeader deposes the leader at the release, so that it cannot repair what the late work destroys.
func (r *round) loseLeader() {
	overlap := (r.Election() / soonDivisor).Truncate(time.Millisecond)
	loss := fault.When{
		Cond:  target.Condition{State: target.Leading},
		Until: target.Condition{State: target.Elected, After: overlap},
		Fault: r.absence(fault.MatchedStore),
	}
	r.add(max(0, r.length-r.upTo(r.Election()/2)), absenceElections*r.Election(), loss)
	r.length += r.Election() * 5 / 4
}

// rotateLeader transfers the leadership several times after the release, because clients may see a
// node's state only if it leads. A snapshot first saves that state from later crashes.
func (r *round) rotateLeader() {
	margin := r.Election() / soonDivisor
	r.compact(r.length + 3*margin)
	for range r.StoreCount - 1 {
		r.length += 2 * margin
		r.add(r.length, 0, catalog.TransferLeader{To: r.Ordinal()})
	}
}
