package nemesis

import (
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Most bugs of consensus need a fault soon after a change of leader, whose time no schedule knows. The
// faults of a succession therefore count the elections. This is figure 8 of the Raft paper:
//
//	+1s for 4s when leading until elected within 6s: partition isolate(matched-store)
//	+1s for 4s when leading then elected until elected within 6s: partition isolate(matched-store)
//	+1s for 4s when leading then elected skip(1) after 0.010s within 6s: kill matched-store
//
// An episode consists of rounds. Each counts from the leader that it finds, so a fault that fails to depose
// a leader wastes only the rest of its round.
//
// Each fault is a line of its own, so it shrinks like any other. An await would waste less time,
// but would move the later faults away from the recorded calls of the clients. Two changes of
// members never overlap on purpose, because each wipes a node, and two could destroy a majority.

// LongRunElections is the length of a fault phase, in election times, from which most of its episodes are
// successions.
const LongRunElections = 12

const (
	// installationParts bounds the snapshots of a run that installationFaults disturbs.
	installationParts = 2
	// longRunEpisodeElectionsMax bounds the episodes of a long run, so that it has several patterns.
	longRunEpisodeElectionsMax = 5
	// depositionsMax bounds the leaders that one round deposes by any means, and transfersMax those that
	// it deposes by transfers alone.
	depositionsMax = 4
	transfersMax   = 10
	// absenceElections bounds an absence that lasts until the next election, in election times.
	absenceElections = 2
	// A transfer is expected to take an election time divided by transferDivisor.
	transferDivisor = 24
	// A fault that follows an event closely does so within an election time divided by soonDivisor.
	soonDivisor = 16
	// The clients need an election time divided by backlogDivisor to leave an absent store far behind.
	backlogDivisor = 4
	// compactionCommandsMax bounds the kinds of admin commands during one absence.
	compactionCommandsMax = 2
	// A fault during a catch-up follows one of the first snapshotLinesMax lines that mention a snapshot.
	snapshotLinesMax = 4
	// memberChangeElections is the length of a round with a change of members, in election times.
	memberChangeElections = 2
	// memberRequests counts the requests of a replacement: a removal, an addition and a promotion.
	memberRequests = 3
	// One in optionOdds rounds or terms has each of the optional faults.
	optionOdds = 3
)

// FollowsLeaders reports whether some faults of the schedule wait for a leader.
func (s Schedule) FollowsLeaders() bool {
	return slices.ContainsFunc(s, func(e Entry) bool {
		w, waits := e.Fault.(When)
		return waits && w.Cond.State == target.Leading
	})
}

// hasElections reports whether the target reports its elections, and can spare a store.
func (g *generator) hasElections() bool {
	return g.downMax() > 0 && slices.Contains(statesOf(g.opts.target), target.Leading)
}

// isLongRun reports whether most episodes are successions.
func (g *generator) isLongRun() bool {
	return g.hasElections() && g.end+g.quiet >= LongRunElections*g.election()
}

func (g *generator) successions(all []Variant, at time.Duration) Schedule {
	return g.rounds(all, at, func(r *round) {
		choose(g.Dice,
			// A transfer takes a fraction of the time of an election, so these rounds are cheap.
			weighted(4, r.transfers),
			weighted(1, r.depositions),
			weighted(1, r.laggingFollower),
			weighted(1, r.laggingLeader),
			weighted(1, r.disturbedTransfer),
			weighted(1, r.retriedTransfer),
			weighted(1, r.lateConnection),
			weighted(1, r.disturbedMemberChange),
			weighted(1, r.contestedElection),
			weighted(1, r.unnoticedElection),
		)()
	})
}

// rounds generates one round after another. The last one may outlast the episode.
func (g *generator) rounds(all []Variant, at time.Duration, fill func(*round)) (s Schedule) {
	for misses := 0; misses < faultTries && at+g.election()/2 < g.episodeEnd && len(s) < g.episodeEntriesMax; {
		r := &round{generator: g, variants: all, from: at}
		fill(r)
		entries := r.finish()
		if len(entries) == 0 {
			misses++
			continue
		}
		s = append(s, entries...)
		at += r.length
	}
	return s
}

// round generates the faults of one round. Each kind of round leaves its length at 0 if the variants or
// the target do not allow it.
type round struct {
	*generator
	variants []Variant
	// from is the start of the round, and length the time that its faults so far are expected to take.
	from, length time.Duration
	// term counts the leaders that these faults depose.
	term uint64
	// entries holds the faults. Their times count from the start of the round, and they lack When.Within.
	entries Schedule
}

// finish returns the entries of the round, which it shortens to fit into the run.
func (r *round) finish() (s Schedule) {
	r.length = r.length.Truncate(time.Millisecond)
	if r.length == 0 {
		return nil
	}
	r.length += time.Duration(r.term) * r.termDelayAt(r.from)
	for _, e := range r.entries {
		e.At = (r.from + e.At).Truncate(time.Millisecond)
		if w, waits := e.Fault.(When); waits {
			room := r.end - e.At - w.Cond.After
			w.Within = min(r.from+r.length-e.At, room-min(e.For, room/2)).Truncate(time.Millisecond)
			if w.Within <= 0 {
				continue
			}
			e.Fault = w
		}
		if room := r.end - e.At - startDelayOf(e.Fault); room > 0 || (room == 0 && e.For == 0) {
			e.For = min(e.For.Truncate(time.Millisecond), room)
			s = append(s, e)
		}
	}
	return s
}

// can reports whether the round may have a fault, which may be nil.
func (r *round) can(f Fault) bool {
	return f != nil && includes(r.variants, VariantOf(f)) && r.allows(f)
}

// pick returns one of the faults that the round may have, or nil.
func (r *round) pick(faults ...Fault) Fault {
	faults = xslices.Filter(faults, r.can)
	if len(faults) == 0 {
		return nil
	}
	return xrand.Pick(r.rng, faults...)
}

// add adds a fault if the round may have it. lasts applies only if the fault has a duration.
func (r *round) add(at, lasts time.Duration, f Fault) {
	if !r.can(unwrapWhen(f)) {
		return
	}
	if !hasDuration(f) {
		lasts = 0
	}
	r.entries = append(r.entries, Entry{At: at, For: lasts, Fault: f})
}

// sometimes decides whether to add an optional fault.
func (r *round) sometimes() bool { return xrand.OneIn(r.rng, optionOdds) }

// upTo returns a delay of any order of magnitude up to limit, which is often 0.
func (r *round) upTo(limit time.Duration) time.Duration {
	if r.sometimes() {
		return 0
	}
	return r.logUniform(time.Millisecond, limit)
}

// soon returns the delay of a fault that follows an event closely.
func (r *round) soon() time.Duration { return r.upTo(r.election() / soonDivisor) }

// briefly returns a duration of up to an election time.
func (r *round) briefly() time.Duration { return r.logUniform(faultDurationMin, r.election()) }

// termCondition returns the condition that holds some time after the election of the current term's
// leader.
func (r *round) termCondition(after time.Duration) target.Condition {
	c := target.Condition{State: target.Leading, After: after.Truncate(time.Millisecond)}
	if r.term > 0 {
		c.Then, c.Skip = target.Elected, r.term-1
	}
	return c
}

// inTerm makes a fault wait for termCondition.
func (r *round) inTerm(after time.Duration, f Fault) When {
	return When{Cond: r.termCondition(after), Fault: f}
}

func (r *round) follower() Selector { return Selector{Kind: SelectFollower, N: r.ordinal()} }

// absence returns a fault that keeps a store from taking part, or nil. Half of the absences are
// isolations, in which the store keeps acting on old knowledge while the others replace it.
func (r *round) absence(store Selector) Fault {
	isolation := isolate(store)
	if r.can(isolation) && xrand.OneIn(r.rng, 2) {
		return isolation
	}
	return r.pick(
		oneWayCut(store, rest),
		oneWayCut(rest, store),
		pauseFault{Nodes: store},
		r.crash(store),
	)
}

// crash returns a fault that stops stores, or nil.
func (r *round) crash(stores Selector) Fault {
	return r.pick(Kill{Nodes: stores}, Kill{Nodes: stores, Process: true})
}

// anyFaultOn returns a fault of any variant that is aimed at a store, or nil.
func (r *round) anyFaultOn(store Selector) Fault {
	r.pinned = store
	defer func() { r.pinned = Selector{} }()
	return r.matchingFault(r.variants, func(f Fault) bool { return isRepeatable(f) && targets(f, store) })
}

// depose ends the current term with an absence of its leader, which begins after reign. The leader returns
// when its successor has led for the time overlap. depose reports whether the round may have an absence.
func (r *round) depose(reign, overlap time.Duration) bool {
	f := r.inTerm(reign, r.absence(matchedStore))
	if f.Fault == nil {
		return false
	}
	f.Until = target.Condition{State: target.Elected, After: overlap.Truncate(time.Millisecond)}
	r.add(0, absenceElections*r.election()+overlap, f)
	r.length += reign + r.election()
	r.term++
	return true
}

// transfer ends the current term with a transfer after reign, and reports whether the round may have one.
func (r *round) transfer(reign time.Duration) bool {
	f := TransferLeader{To: r.ordinal()}
	if !r.can(f) {
		return false
	}
	r.add(0, 0, r.inTerm(reign, f))
	r.length += reign + r.election()/transferDivisor
	r.term++
	return true
}

// disturbTerm may add a fault at the beginning of the current term.
func (r *round) disturbTerm() {
	if !r.sometimes() {
		return
	}
	add := func(lasts time.Duration, f Fault) { r.add(0, lasts, r.inTerm(r.soon(), f)) }
	xrand.Pick(r.rng,
		// Voters must remember their votes, and the entries that they have just replaced.
		func() {
			add(faultDurationMin, r.crash(xrand.Pick(r.rng, r.follower(), Selector{Kind: SelectMajority})))
		},
		// The leader's entries reach only some followers.
		func() { add(r.briefly(), oneWayCut(matchedStore, r.follower())) },
		// Its messages, or the responses, arrive in a later term.
		func() { add(r.briefly(), slowLinks{From: matchedStore, Nodes: r.follower(), By: r.aroundElection()}) },
		func() { add(r.briefly(), slowLinks{From: r.follower(), Nodes: matchedStore, By: r.aroundElection()}) },
		func() { add(r.briefly(), r.anyFaultOn(xrand.Pick(r.rng, matchedStore, r.follower()))) },
	)()
}

// widen may slow down all links or disks during the round. Requests and faults then fit between the
// election of a leader and its first commit.
func (r *round) widen() {
	if r.length == 0 || !r.sometimes() {
		return
	}
	by := r.logUniform(raceSyncMin, r.election()/belowElection)
	r.length += time.Duration(r.term) * 4 * by // an election and a commit take a round trip each
	r.add(0, r.length, r.pick(
		slowLinks{From: everyStore, Nodes: everyStore, By: by},
		diskFault{Nodes: everyStore, DiskFault: world.DiskFault{Slow: by}},
	))
}

// depositions deposes several leaders in a row, mostly by absences and before they have achieved much.
func (r *round) depositions() {
	for range r.between(2, depositionsMax) {
		r.disturbTerm()
		reign := r.upTo(r.election() / backlogDivisor)
		// A transfer to the previous leader may fail, so only the first term can end with one.
		if r.term > 0 || !r.sometimes() || !r.transfer(reign) {
			r.depose(reign, r.upTo(r.election()/backlogDivisor))
		}
	}
	r.disturbTerm()
	r.widen()
	if r.length > 0 {
		r.length += r.election() / backlogDivisor
	}
	// With a bare quorum, each successor needs the vote of the leader before the last.
	first := r.ordinal()
	for i := range r.rng.Uint64N(uint64(r.downMax())) {
		r.add(0, r.length, r.absence(Selector{Kind: SelectFollower, N: first + i}))
	}
}

// contestedElection makes several stores campaign at once. Slow links let their requests cross, and a pause
// lets their timeouts expire together.
func (r *round) contestedElection() {
	pause := pauseFault{Nodes: Selector{Kind: SelectMajority}}
	slow := slowLinks{From: everyStore, Nodes: everyStore}
	slow.By = r.logUniform(raceSyncMin, r.election()/backlogDivisor/2)
	if !r.can(slow) {
		return
	}
	reign := r.election() / soonDivisor
	if !r.sometimes() {
		r.add(0, r.election(), r.inTerm(reign, pause))
	}
	if !r.depose(reign+time.Millisecond, r.upTo(r.election()/backlogDivisor)) {
		return
	}
	r.disturbTerm()
	r.length += r.election()/2 + 4*slow.By
	r.add(r.election()/2, r.length-r.election()/2, slow)
}

// unnoticedElection deposes a leader that keeps receiving old responses.
func (r *round) unnoticedElection() {
	f := randomDelayedLeader(r.Dice).(delayedLeader)
	f.Times = 1
	if r.can(f) {
		r.add(0, f.round(), f)
		r.length = f.startDelay() + f.round() + r.election()/2
	}
}

// transfers passes the leadership on several times, which is the cheapest way to many terms.
func (r *round) transfers() {
	for range r.between(transfersMax/2, transfersMax) {
		r.transfer(r.soon())
	}
	r.disturbTerm()
	r.widen()
}

// compactionCommands returns a few of the target's admin commands, any of which may truncate the
// log.
func (r *round) compactionCommands() []string {
	commands := callOptional(r.opts.target, target.AdminCommands.AdminCommands)
	chosen := r.rng.Perm(len(commands))[:min(len(commands), compactionCommandsMax)]
	return xslices.Map(chosen, func(i int) string { return commands[i] })
}

// compactions returns the faults that run such commands on each store. One fault for all stores
// would wait for an absent one.
func (r *round) compactions() (faults []Fault) {
	for _, command := range r.compactionCommands() {
		for i := range r.stores {
			faults = append(faults, adminCommand{What: command, Nodes: r.storeAt(i)})
		}
	}
	return faults
}

// compact adds compactions at a time of the round.
func (r *round) compact(at time.Duration) {
	for _, f := range r.compactions() {
		r.add(at, 0, f)
	}
}

// compactWhen adds compactions that wait for a condition.
func (r *round) compactWhen(c target.Condition) {
	for _, f := range r.compactions() {
		r.add(0, 0, When{Cond: c, Fault: f})
	}
}

// laggingFollower leaves a follower behind until it may need a snapshot.
func (r *round) laggingFollower() {
	f := r.absence(r.follower())
	if f == nil {
		return
	}
	backlog := r.election() / backlogDivisor
	r.length = backlog + r.logUniform(backlog/2, 2*backlog)
	r.add(0, r.length, r.inTerm(0, f))
	r.compactWhen(r.termCondition(backlog))
	r.catchUp(r.length)
}

// laggingLeader does the same to a leader, whose log then has a tail that the snapshot contradicts.
func (r *round) laggingLeader() {
	backlog := r.election() / backlogDivisor
	overlap := backlog + r.logUniform(backlog/2, backlog)
	if !r.depose(r.soon(), overlap) {
		return
	}
	r.compactWhen(r.termCondition(backlog))
	r.length += overlap
	r.catchUp(overlap)
}

// catchUp disturbs a store that returns at the given time of the current term, which is about the end of
// the round so far. It then changes the leader, because clients may see a store's state only if it leads.
func (r *round) catchUp(returns time.Duration) {
	snapshot := target.Condition{State: target.MentionsSnapshot, After: r.soon()}
	if earlier := r.rng.Uint64N(snapshotLinesMax); earlier > 0 {
		snapshot.Then, snapshot.Skip = target.MentionsSnapshot, earlier-1
	}
	reign := returns + r.logUniform(r.election()/backlogDivisor, r.election())
	r.add(r.length, r.briefly(), When{Cond: snapshot, Fault: r.pick(
		r.crash(matchedStore),
		r.absence(leaderSelector(0)),
		TransferLeader{To: r.ordinal()},
		r.anyFaultOn(matchedStore),
	)})
	if r.sometimes() { // the followers must recover from their snapshots, and from what remains of their logs
		r.add(0, faultDurationMin, r.inTerm(reign, r.crash(Selector{Kind: SelectMajority})))
		reign += r.election() / backlogDivisor
	}
	r.length -= returns // reign includes it
	if !r.transfer(reign) {
		r.depose(reign, 0 /* overlap */)
	}
	r.transfer(r.election() / soonDivisor)
}

// disturbedTransfer requests a transfer to a follower that hears of it late or never, or whose election the
// leader misses. A second transfer may compete with it.
func (r *round) disturbedTransfer() {
	to := r.follower()
	transfer := TransferLeader{To: to.N}
	if !r.can(transfer) {
		return
	}
	other := Selector{Kind: SelectFollower, N: to.N + 1}
	lasts := r.logUniform(r.election()/backlogDivisor, r.election())
	request := r.soon() + time.Millisecond
	sent := target.Condition{State: target.Transfer, After: r.soon()}
	r.add(0, lasts, xrand.Pick(r.rng,
		r.inTerm(0, slowLinks{From: matchedStore, Nodes: to, By: r.briefly()}),
		r.inTerm(0, slowLinks{From: everyStore, Nodes: matchedStore, By: r.briefly()}),
		r.inTerm(0, oneWayCut(to, other)),
		When{Cond: sent, Fault: r.absence(matchedStore)},
		When{Cond: sent, Fault: r.absence(matchedPeer)},
	))
	r.add(0, 0, r.inTerm(request, transfer))
	if r.sometimes() {
		r.add(0, 0, r.inTerm(request+r.upTo(lasts), TransferLeader{To: other.N}))
	}
	r.term++
	r.disturbTerm()
	r.length = request + sent.After + lasts + r.election()/backlogDivisor
}

// retriedTransfer requests a transfer to a follower that has fallen behind, and repeats it when it has
// failed, as an operator would. The second attempt meets whatever the first has left behind. It ends with
// the loss of the leader, or else with the return of the follower.
func (r *round) retriedTransfer() {
	to := r.follower()
	transfer := TransferLeader{To: to.N}
	// The target of a transfer must be running.
	lag := r.pick(isolate(to), oneWayCut(matchedStore, to), pauseFault{Nodes: to}, diskStall(to))
	if lag == nil || !r.can(transfer) {
		return
	}
	request := xrand.Between(r.rng, r.election()/backlogDivisor, r.election())
	r.length = request + r.election()
	r.add(0, r.length, r.inTerm(0, lag))
	r.add(request, 0, transfer)
	r.add(request+r.election()/backlogDivisor, 0, transfer) // it waits in its lane for the first one
	if r.sometimes() {
		return
	}
	r.add(0, absenceElections*r.election(), When{
		Cond:  target.Condition{State: target.Transfer, Then: target.Transfer, After: r.soon()},
		Until: target.Condition{State: target.Elected},
		Fault: r.absence(matchedStore),
	})
	r.term++
	r.length += r.election() / 2
}

// disturbedMemberChange changes the members, and disturbs one of the requests. The change is repeated until
// it succeeds, so the next leader receives it while it may have inherited the first attempt.
func (r *round) disturbedMemberChange() {
	member := xrand.Pick(r.rng, leaderSelector(0), r.follower())
	change := r.pick(
		replaceMember{Nodes: member},
		resizeFault{Nodes: member},
		resizeFault{Grow: true},
	)
	if change == nil {
		return
	}
	request := target.Condition{State: target.MemberChange, After: r.soon()}
	if earlier := r.rng.Uint64N(memberRequests); earlier > 0 {
		request.Then, request.Skip = target.MemberChange, earlier-1
	}
	r.add(0, r.logUniform(r.election()/2, absenceElections*r.election()), When{Cond: request, Fault: r.pick(
		r.absence(leaderSelector(0)),
		r.absence(r.follower()),
		r.absence(matchedPeer),
		TransferLeader{To: r.ordinal()},
	)})
	if r.sometimes() {
		r.transfer(0 /* reign */)
	}
	r.add(0, 0, r.inTerm(time.Millisecond, change))
	if r.sometimes() { // the new member then needs a snapshot
		r.compact(0)
	}
	if r.sometimes() { // a snapshot must have the members as of its index
		request.After += r.soon()
		r.compactWhen(request)
	}
	r.term++
	r.disturbTerm()
	r.length += memberChangeElections * r.election()
}

// installationFaults generates faults that wait for a store to install a snapshot, whatever the cause, in each
// part of a run with successions. No schedule can tell which absences will need one. The store mostly stalls
// and hears nothing, so that its timeouts expire while the snapshot is pending.
func (g *generator) installationFaults(all []Variant, episodes []Episode) (s Schedule) {
	if !slices.ContainsFunc(episodes, func(e Episode) bool { return e.Pattern == successionPattern }) {
		return nil
	}
	for part := range time.Duration(installationParts) {
		from := g.end * part / installationParts
		r := &round{generator: g, variants: all, from: from, length: g.end / installationParts}
		installs := target.Condition{State: target.InstallsSnapshot}
		if r.sometimes() {
			installs.After = r.soon()
			r.add(0, r.briefly(), When{Cond: installs, Fault: r.crash(matchedStore)})
		} else if !r.sometimes() {
			lasts := r.logUniform(r.election(), absenceElections*r.election())
			stall := diskStall(matchedStore)
			r.add(0, lasts, When{Cond: installs, Fault: stall})
			r.add(0, lasts, When{Cond: installs, Fault: isolate(matchedStore)})
		}
		s = append(s, r.finish()...)
	}
	return s
}
