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

// hasElections reports whether the target reports its elections, and can spare a store.
func (g *generator) hasElections() bool {
	return g.DownMax() > 0 && slices.Contains(target.StatesOf(g.Options.Target), target.Leading)
}

// isLongRun reports whether most episodes are successions.
func (g *generator) isLongRun() bool {
	return g.hasElections() && g.End+g.quiet >= LongRunElections*g.Election()
}

func (g *generator) successions(all []fault.Variant, at time.Duration) nemesis.Schedule {
	return g.rounds(all, at, func(r *round) {
		fault.Choose(g.Dice,
			// A transfer takes a fraction of the time of an election, so these rounds are cheap.
			fault.Weighted(4, r.transfers),
			fault.Weighted(1, r.depositions),
			fault.Weighted(1, r.laggingFollower),
			fault.Weighted(1, r.laggingLeader),
			fault.Weighted(1, r.disturbedTransfer),
			fault.Weighted(1, r.retriedTransfer),
			fault.Weighted(1, r.lateConnection),
			fault.Weighted(1, r.disturbedMemberChange),
			fault.Weighted(1, r.reshuffles),
			fault.Weighted(1, r.unnoticedElection),
		)()
	})
}

// rounds generates one round after another. The last one may outlast the episode.
func (g *generator) rounds(all []fault.Variant, at time.Duration, fill func(*round)) (s nemesis.Schedule) {
	for misses := 0; misses < faultTries && at+g.Election()/2 < g.episodeEnd && len(s) < g.episodeEntriesMax; {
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
	variants []fault.Variant
	// from is the start of the round, and length the time that its faults so far are expected to take.
	from, length time.Duration
	// term counts the leaders that these faults depose.
	term uint64
	// entries holds the faults. Their times count from the start of the round, and they lack When.Within.
	entries nemesis.Schedule
}

// finish returns the entries of the round, which it shortens to fit into the run.
func (r *round) finish() (s nemesis.Schedule) {
	r.length = r.length.Truncate(time.Millisecond)
	if r.length == 0 {
		return nil
	}
	r.length += time.Duration(r.term) * r.termDelayAt(r.from)
	for _, e := range r.entries {
		e.At = (r.from + e.At).Truncate(time.Millisecond)
		if w, waits := e.Fault.(fault.When); waits {
			room := r.End - e.At - w.Cond.After
			w.Within = min(r.from+r.length-e.At, room-min(e.For, room/2)).Truncate(time.Millisecond)
			if w.Within <= 0 {
				continue
			}
			e.Fault = w
		}
		if room := r.End - e.At - fault.StartDelayOf(e.Fault); room > 0 || (room == 0 && e.For == 0) {
			e.For = min(e.For.Truncate(time.Millisecond), room)
			s = append(s, e)
		}
	}
	return s
}

// can reports whether the round may have a fault, which may be nil.
func (r *round) can(f fault.Fault) bool {
	return f != nil && nemesis.Includes(r.variants, fault.VariantOf(f)) && r.allows(f)
}

// pick returns one of the faults that the round may have, or nil.
func (r *round) pick(faults ...fault.Fault) fault.Fault {
	faults = xslices.Filter(faults, r.can)
	if len(faults) == 0 {
		return nil
	}
	return xrand.Pick(r.Rand, faults...)
}

// add adds a fault if the round may have it. lasts applies only if the fault has a duration.
func (r *round) add(at, lasts time.Duration, f fault.Fault) {
	if !r.can(fault.UnwrapWhen(f)) {
		return
	}
	if !fault.HasDuration(f) {
		lasts = 0
	}
	r.entries = append(r.entries, fault.Entry{At: at, For: lasts, Fault: f})
}

// sometimes decides whether to add an optional fault.
func (r *round) sometimes() bool { return xrand.OneIn(r.Rand, optionOdds) }

// upTo returns a delay of any order of magnitude up to limit, which is often 0.
func (r *round) upTo(limit time.Duration) time.Duration {
	if r.sometimes() {
		return 0
	}
	return r.LogUniform(time.Millisecond, limit)
}

// soon returns the delay of a fault that follows an event closely.
func (r *round) soon() time.Duration { return r.upTo(r.Election() / soonDivisor) }

// briefly returns a duration of up to an election time.
func (r *round) briefly() time.Duration { return r.LogUniform(faultDurationMin, r.Election()) }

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
func (r *round) inTerm(after time.Duration, f fault.Fault) fault.When {
	return fault.When{Cond: r.termCondition(after), Fault: f}
}

func (r *round) follower() fault.Selector {
	return fault.Selector{Kind: fault.SelectFollower, N: r.Ordinal()}
}

// voters selects one follower, or enough of them to elect another leader.
func (r *round) voters() fault.Selector {
	return xrand.Pick(r.Rand, r.follower(), fault.Selector{Kind: fault.SelectMajority})
}

// absence returns a fault that keeps a store from taking part, or nil. Half of the absences are
// isolations, in which the store keeps acting on old knowledge while the others replace it.
func (r *round) absence(store fault.Selector) fault.Fault {
	isolation := catalog.Isolate(store)
	if r.can(isolation) && xrand.OneIn(r.Rand, 2) {
		return isolation
	}
	return r.pick(
		catalog.OneWayCut(store, fault.Rest),
		catalog.OneWayCut(fault.Rest, store),
		catalog.Pause{Nodes: store},
		r.crash(store),
	)
}

// crash returns a fault that stops stores, or nil.
func (r *round) crash(stores fault.Selector) fault.Fault {
	return r.pick(catalog.Kill{Nodes: stores}, catalog.Kill{Nodes: stores, Process: true})
}

// anyFaultOn returns a fault of any variant that is aimed at a store, or nil.
func (r *round) anyFaultOn(store fault.Selector) fault.Fault {
	r.PinnedStore = store
	defer func() { r.PinnedStore = fault.Selector{} }()
	return r.matchingFault(r.variants, func(f fault.Fault) bool { return isRepeatable(f) && targets(f, store) })
}

// depose ends the current term with an absence of its leader, which begins after reign. The leader returns
// when its successor has led for the time overlap. depose reports whether the round may have an absence.
func (r *round) depose(reign, overlap time.Duration) bool {
	return r.deposeBy(r.absence(fault.MatchedStore), reign, overlap)
}

// deposeBy is like depose, for a given absence, which may be nil.
func (r *round) deposeBy(absence fault.Fault, reign, overlap time.Duration) bool {
	f := r.inTerm(reign, absence)
	if f.Fault == nil {
		return false
	}
	f.Until = target.Condition{State: target.Elected, After: overlap.Truncate(time.Millisecond)}
	r.add(0, absenceElections*r.Election()+overlap, f)
	r.length += reign + r.Election()
	r.term++
	return true
}

// transfer ends the current term with a transfer after reign, and reports whether the round may have one.
func (r *round) transfer(reign time.Duration) bool {
	f := catalog.TransferLeader{To: r.Ordinal()}
	if !r.can(f) {
		return false
	}
	r.add(0, 0, r.inTerm(reign, f))
	r.length += reign + r.Election()/transferDivisor
	r.term++
	return true
}

// disturbTerm may add a fault at the beginning of the current term.
func (r *round) disturbTerm() {
	if !r.sometimes() {
		return
	}
	add := func(lasts time.Duration, f fault.Fault) { r.add(0, lasts, r.inTerm(r.soon(), f)) }
	xrand.Pick(r.Rand,
		// Voters must remember their votes, and the entries that they have just replaced.
		func() { add(faultDurationMin, r.crash(r.voters())) },
		// The leader's entries reach only some followers.
		func() { add(r.briefly(), catalog.OneWayCut(fault.MatchedStore, r.follower())) },
		// Its messages, or the responses, arrive in a later term.
		func() {
			add(r.briefly(), catalog.SlowLinks{From: fault.MatchedStore, Nodes: r.follower(), By: r.AroundElection()})
		},
		func() {
			add(r.briefly(), catalog.SlowLinks{From: r.follower(), Nodes: fault.MatchedStore, By: r.AroundElection()})
		},
		func() { add(r.briefly(), r.anyFaultOn(xrand.Pick(r.Rand, fault.MatchedStore, r.follower()))) },
	)()
}

// widen may slow down all links or disks during the round. Requests and faults then fit between the
// election of a leader and its first commit.
func (r *round) widen() {
	if r.length == 0 || !r.sometimes() {
		return
	}
	by := r.LogUniform(raceSyncMin, r.Election()/fault.BelowElection)
	r.length += time.Duration(r.term) * 4 * by // an election and a commit take a round trip each
	r.add(0, r.length, r.pick(
		catalog.SlowLinks{From: fault.EveryStore, Nodes: fault.EveryStore, By: by},
		catalog.Disk{Nodes: fault.EveryStore, DiskFault: world.DiskFault{Slow: by}},
	))
}

// depositions deposes several leaders in a row, mostly by absences and before they have achieved much.
func (r *round) depositions() {
	for range r.Between(2, depositionsMax) {
		r.disturbTerm()
		reign := r.upTo(r.Election() / backlogDivisor)
		// A transfer to the previous leader may fail, so only the first term can end with one.
		if r.term > 0 || !r.sometimes() || !r.transfer(reign) {
			r.depose(reign, r.upTo(r.Election()/backlogDivisor))
		}
	}
	r.disturbTerm()
	r.widen()
	if r.length > 0 {
		r.length += r.Election() / backlogDivisor
	}
	// With a bare quorum, each successor needs the vote of the leader before the last.
	first := r.Ordinal()
	for i := range r.Rand.Uint64N(uint64(r.DownMax())) {
		r.add(0, r.length, r.absence(fault.Selector{Kind: fault.SelectFollower, N: first + i}))
	}
}

// unnoticedElection deposes a leader that keeps receiving old responses.
func (r *round) unnoticedElection() {
	f := catalog.RandomDelayedLeader(r.Dice).(catalog.DelayedLeader)
	f.Times = 1
	if r.can(f) {
		r.add(0, f.Round(), f)
		r.length = f.StartDelay() + f.Round() + r.Election()/2
	}
}

// transfers passes the leadership on several times, which is the cheapest way to many terms.
func (r *round) transfers() {
	for range r.Between(transfersMax/2, transfersMax) {
		r.transfer(r.soon())
	}
	r.disturbTerm()
	r.widen()
}

// compactionCommands returns a few of the target's admin commands, any of which may truncate the
// log.
func (r *round) compactionCommands() []string {
	commands := target.Optional(r.Options.Target, target.AdminCommands.AdminCommands)
	chosen := r.Rand.Perm(len(commands))[:min(len(commands), compactionCommandsMax)]
	return xslices.Map(chosen, func(i int) string { return commands[i] })
}

// compactions returns the faults that run such commands on each store. One fault for all stores
// would wait for an absent one.
func (r *round) compactions() (faults []fault.Fault) {
	for _, command := range r.compactionCommands() {
		for i := range r.StoreCount {
			faults = append(faults, catalog.AdminCommand{What: command, Nodes: r.StoreAt(i)})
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
		r.add(0, 0, fault.When{Cond: c, Fault: f})
	}
}

// laggingFollower leaves a follower behind until it may need a snapshot.
func (r *round) laggingFollower() {
	f := r.absence(r.follower())
	if f == nil {
		return
	}
	backlog := r.Election() / backlogDivisor
	r.length = backlog + r.LogUniform(backlog/2, 2*backlog)
	r.add(0, r.length, r.inTerm(0, f))
	r.compactWhen(r.termCondition(backlog))
	r.catchUp(r.length)
}

// laggingLeader does the same to a leader, whose log then has a tail that the snapshot contradicts.
func (r *round) laggingLeader() {
	backlog := r.Election() / backlogDivisor
	overlap := backlog + r.LogUniform(backlog/2, backlog)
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
	if earlier := r.Rand.Uint64N(snapshotLinesMax); earlier > 0 {
		snapshot.Then, snapshot.Skip = target.MentionsSnapshot, earlier-1
	}
	reign := returns + r.LogUniform(r.Election()/backlogDivisor, r.Election())
	r.add(r.length, r.briefly(), fault.When{Cond: snapshot, Fault: r.pick(
		r.crash(fault.MatchedStore),
		r.absence(fault.LeaderSelector(0)),
		catalog.TransferLeader{To: r.Ordinal()},
		r.anyFaultOn(fault.MatchedStore),
	)})
	if r.sometimes() { // the followers must recover from their snapshots, and from what remains of their logs
		r.add(0, faultDurationMin, r.inTerm(reign, r.crash(fault.Selector{Kind: fault.SelectMajority})))
		reign += r.Election() / backlogDivisor
	}
	r.length -= returns // reign includes it
	if !r.transfer(reign) {
		r.depose(reign, 0 /* overlap */)
	}
	r.transfer(r.Election() / soonDivisor)
}

// disturbedTransfer requests a transfer to a follower that hears of it late or never, or whose election the
// leader misses. A second transfer may compete with it.
func (r *round) disturbedTransfer() {
	to := r.follower()
	transfer := catalog.TransferLeader{To: to.N}
	if !r.can(transfer) {
		return
	}
	other := fault.Selector{Kind: fault.SelectFollower, N: to.N + 1}
	lasts := r.LogUniform(r.Election()/backlogDivisor, r.Election())
	request := r.soon() + time.Millisecond
	sent := target.Condition{State: target.Transfer, After: r.soon()}
	r.add(0, lasts, xrand.Pick(r.Rand,
		r.inTerm(0, catalog.SlowLinks{From: fault.MatchedStore, Nodes: to, By: r.briefly()}),
		r.inTerm(0, catalog.SlowLinks{From: fault.EveryStore, Nodes: fault.MatchedStore, By: r.briefly()}),
		r.inTerm(0, catalog.OneWayCut(to, other)),
		fault.When{Cond: sent, Fault: r.absence(fault.MatchedStore)},
		fault.When{Cond: sent, Fault: r.absence(fault.MatchedPeer)},
	))
	r.add(0, 0, r.inTerm(request, transfer))
	if r.sometimes() {
		r.add(0, 0, r.inTerm(request+r.upTo(lasts), catalog.TransferLeader{To: other.N}))
	}
	r.term++
	r.disturbTerm()
	r.length = request + sent.After + lasts + r.Election()/backlogDivisor
}

// retriedTransfer requests a transfer to a follower that has fallen behind, and repeats it when it has
// failed, as an operator would. The second attempt meets whatever the first has left behind. It ends with
// the loss of the leader, or else with the return of the follower.
func (r *round) retriedTransfer() {
	to := r.follower()
	transfer := catalog.TransferLeader{To: to.N}
	// The target of a transfer must be running.
	lag := r.pick(catalog.Isolate(to), catalog.OneWayCut(fault.MatchedStore, to), catalog.Pause{Nodes: to},
		catalog.DiskStall(to))
	if lag == nil || !r.can(transfer) {
		return
	}
	request := xrand.Between(r.Rand, r.Election()/backlogDivisor, r.Election())
	r.length = request + r.Election()
	r.add(0, r.length, r.inTerm(0, lag))
	r.add(request, 0, transfer)
	r.add(request+r.Election()/backlogDivisor, 0, transfer) // it waits in its lane for the first one
	if r.sometimes() {
		return
	}
	r.add(0, absenceElections*r.Election(), fault.When{
		Cond:  target.Condition{State: target.Transfer, Then: target.Transfer, After: r.soon()},
		Until: target.Condition{State: target.Elected},
		Fault: r.absence(fault.MatchedStore),
	})
	r.term++
	r.length += r.Election() / 2
}

// disturbedMemberChange changes the members, and disturbs one of the requests. The change is repeated until
// it succeeds, so the next leader receives it while it may have inherited the first attempt.
func (r *round) disturbedMemberChange() {
	member := xrand.Pick(r.Rand, fault.LeaderSelector(0), r.follower())
	change := r.pick(
		catalog.ReplaceMember{Nodes: member},
		catalog.Resize{Nodes: member},
		catalog.Resize{Grow: true},
	)
	if change == nil {
		return
	}
	request := target.Condition{State: target.MemberChange, After: r.soon()}
	if earlier := r.Rand.Uint64N(memberRequests); earlier > 0 {
		request.Then, request.Skip = target.MemberChange, earlier-1
	}
	r.add(0, r.LogUniform(r.Election()/2, absenceElections*r.Election()), fault.When{Cond: request, Fault: r.pick(
		r.absence(fault.LeaderSelector(0)),
		r.absence(r.follower()),
		r.absence(fault.MatchedPeer),
		catalog.TransferLeader{To: r.Ordinal()},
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
	r.length += memberChangeElections * r.Election()
}

// installationFaults generates faults that wait for a store to install a snapshot, whatever the cause, in each
// part of a run with successions. No schedule can tell which absences will need one. The store mostly stalls
// and hears nothing, so that its timeouts expire while the snapshot is pending.
func (g *generator) installationFaults(all []fault.Variant, episodes []Episode) (s nemesis.Schedule) {
	if !slices.ContainsFunc(episodes, func(e Episode) bool { return e.Pattern == successionPattern }) {
		return nil
	}
	for part := range time.Duration(installationParts) {
		from := g.End * part / installationParts
		r := &round{generator: g, variants: all, from: from, length: g.End / installationParts}
		installs := target.Condition{State: target.InstallsSnapshot}
		if r.sometimes() {
			installs.After = r.soon()
			r.add(0, r.briefly(), fault.When{Cond: installs, Fault: r.crash(fault.MatchedStore)})
		} else if !r.sometimes() {
			lasts := r.LogUniform(r.Election(), absenceElections*r.Election())
			stall := catalog.DiskStall(fault.MatchedStore)
			r.add(0, lasts, fault.When{Cond: installs, Fault: stall})
			r.add(0, lasts, fault.When{Cond: installs, Fault: catalog.Isolate(fault.MatchedStore)})
		}
		s = append(s, r.finish()...)
	}
	return s
}
