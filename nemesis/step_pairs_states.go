package nemesis

import (
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

type replicaState struct {
	name target.ReplicaState
	// needs holds an example of each fault without which the state cannot be reached.
	needs []Fault
	// cause injects the faults. It may choose another victim.
	cause func(*pairRound)
	// elections is the time that the state may need after that, in election times.
	elections float64
	// ofLeader is set if it is the leader that reaches the state, with the victim as its partner.
	ofLeader bool
	// needsProgress is set if the region must apply entries to reach the state.
	needsProgress bool
	// blocksChanges is set if a leader in the state proposes no change. The state is therefore
	// entered anew while each change is under way.
	blocksChanges bool
	// merges is set if cause needs a neighbor.
	merges bool
	// common is set if other faults and states often cause this one.
	common bool
}

// Examples of faults, for Injector.CanInject.
var (
	anyDrop      = MessageDrop{Type: LogMessages}
	anyKill      = Kill{Nodes: Store(1)}
	anyIsolation = isolate(Store(1))
	anyHold      = holdApply{Nodes: Store(1)}
	anyAddition  = ConfChange{Kind: AddReplica}
	anyRemoval   = ConfChange{Kind: RemoveReplica}
	anyLearner   = learnerFault{End: learnerStays}
	anyJoint     = jointFault{Swaps: 1}
	anyStall     = DiskFaultOn(1, world.DiskFault{Stalls: true})
	anyLowDisk   = DiskFaultOn(1, world.DiskFault{Low: true})
)

var replicaStates = []replicaState{
	{
		name: target.ReplicaUninitialized, needs: []Fault{anyDrop, anyLearner},
		cause: (*pairRound).addEmptyVictim, elections: 0.5, needsProgress: true,
	},
	{
		name: target.ReplicaLearner, needs: []Fault{anyLearner},
		cause: (*pairRound).makeLearner, needsProgress: true, common: true,
	},
	{
		name: target.ReplicaPromoting, needs: []Fault{anyJoint},
		cause: (*pairRound).makePromoting, needsProgress: true,
	},
	{
		name: target.ReplicaDemoting, needs: []Fault{anyJoint},
		cause: (*pairRound).makeDemoting, needsProgress: true,
	},
	{
		name: target.ReplicaRemoved, needs: []Fault{anyRemoval},
		cause: (*pairRound).missRemoval, needsProgress: true,
	},
	{
		name: target.ReplicaFrozen, needs: []Fault{anyDrop, Merge{}},
		cause: (*pairRound).missRollback, needsProgress: true, merges: true,
	},
	{
		name: target.ReplicaMissedConf, needs: []Fault{anyAddition},
		cause: missing((*pairRound).addMember), needsProgress: true, common: true,
	},
	{
		name: target.ReplicaMissedSplit, needs: []Fault{Split{}},
		cause: missing((*pairRound).splitInTwo), needsProgress: true,
	},
	{
		name: target.ReplicaMissedMerge, needs: []Fault{Merge{}},
		cause: missing((*pairRound).mergeAsTarget), needsProgress: true, merges: true,
	},
	{
		name: target.ReplicaLagging, needs: []Fault{anyDrop},
		cause: (*pairRound).withholdLog, elections: 0.5, common: true,
	},
	{name: target.ReplicaOutrun, needs: []Fault{anyDrop}, cause: (*pairRound).outrun, needsProgress: true},
	{
		name: target.ReplicaSending, needs: []Fault{anyDrop},
		cause: (*pairRound).stallSender, elections: 1, ofLeader: true, needsProgress: true, common: true,
	},
	{
		name: target.ReplicaReceiving, needs: []Fault{anyDrop},
		cause: (*pairRound).stallReceiver, elections: 1, needsProgress: true,
	},
	{
		name: target.ReplicaApplyHeld, needs: []Fault{anyHold},
		cause: inAnyRole((*pairRound).holdVictim), elections: 0.3, common: true,
	},
	{name: target.ReplicaCandidate, needs: []Fault{anyIsolation}, cause: (*pairRound).cutOff, elections: 2},
	{name: target.ReplicaDeposed, needs: []Fault{anyIsolation}, cause: (*pairRound).depose},
	{
		name: target.ReplicaNewLeader, needs: []Fault{anyHold},
		cause: (*pairRound).electHeldLeader, blocksChanges: true,
	},
	{
		name: target.ReplicaTransferring, needs: []Fault{anyDrop, TransferLeader{}},
		cause: (*pairRound).stallTransfer, ofLeader: true, blocksChanges: true,
	},
	{
		name: target.ReplicaReading, needs: []Fault{anyDrop},
		cause: (*pairRound).stallReads, elections: 1, common: true,
	},
	{
		name: target.ReplicaDown, needs: []Fault{anyKill},
		cause: inAnyRole(func(r *pairRound) { r.keep(PowerLoss(r.target, r.Victim)) }), common: true,
	},
	{
		name: target.ReplicaRestarted, needs: []Fault{anyKill},
		cause: inAnyRole(func(r *pairRound) { r.restart(r.Victim) }), common: true,
	},
	{
		name: target.ReplicaSyncing, needs: []Fault{anyStall},
		cause: inAnyRole((*pairRound).delaySyncs), elections: 0.5,
	},
	{
		name: target.ReplicaDiskLow, needs: []Fault{anyLowDisk},
		cause: inAnyRole((*pairRound).fillDisk), elections: 1,
	},
}

// enter brings the victim into a state, and records it if the target shows that this has failed.
func (r *pairRound) enter(s replicaState) {
	s.cause(r)
	store := r.Victim
	if s.ofLeader {
		store = r.region().Leader
	}
	if !r.awaitState(store, s.name, time.Duration(s.elections*float64(r.Election))) && r.watch != nil {
		r.Note(r.Action, phrase.Format("continues without the state %s", string(s.name)))
	}
}

// awaitState reports whether a replica is seen in a state within the limit.
func (r *pairRound) awaitState(store world.NodeID, state target.ReplicaState, limit time.Duration) bool {
	id := r.region().ID
	return r.within(limit, func() bool {
		return r.watch != nil && slices.Contains(r.watch.ReplicaStates(store, id), state)
	})
}

// keep injects a random one of the faults that are possible, if any, until the release.
func (r *pairRound) keep(alternatives ...Fault) {
	if possible := xslices.Filter(alternatives, r.CanInject); len(possible) > 0 {
		r.lasting = append(r.lasting, r.Do(xrand.Pick(r.Rand, possible...)))
	}
}

// inAnyRole extends a cause, so that it sometimes affects the leader.
func inAnyRole(cause func(*pairRound)) func(*pairRound) {
	return func(r *pairRound) {
		if xrand.OneIn(r.Rand, heldLeaderOdds) {
			r.turnToLeader()
		}
		cause(r)
	}
}

// turnToLeader makes the leader the victim, if there is one.
func (r *pairRound) turnToLeader() { r.turnTo(r.region().Leader) }

// turnTo makes a store the victim, unless it is 0.
func (r *pairRound) turnTo(store world.NodeID) {
	if store != 0 {
		r.Victim = store
		r.leave()
		r.visit()
	}
}

// missing returns the cause that makes the victim miss a change.
func missing(change func(*pairRound)) func(*pairRound) {
	return func(r *pairRound) {
		r.makeAbsent()
		change(r)
	}
}

// makeAbsent keeps the victim from applying further entries, in one of several ways. Before a merge it
// prefers the one in which the victim still appends them, because a source may wait for that.
func (r *pairRound) makeAbsent() {
	hold := r.applyHold(Store(r.Victim), r.region())
	if r.merges && r.CanInject(hold) && !xrand.OneIn(r.Rand, 3) {
		r.keep(hold)
		return
	}
	r.keep(hold, r.held(target.HeldLog), r.held(target.HeldVotes), r.dropped(LogMessages),
		MessageDrop{Type: LogMessages, To: uint64(r.Victim)},
		Isolation(r.target, r.Victim), PowerLoss(r.target, r.Victim), pauseFault{Nodes: Store(r.Victim)})
}

// held returns the fault that holds some messages of the victim's replica.
func (r *pairRound) held(what target.HeldKind) Fault {
	return heldMessages{What: what, Region: r.focus.ID, To: uint64(r.Victim)}
}

// dropped returns the fault that drops the messages of a type to the victim's replica.
func (r *pairRound) dropped(messageType string) Fault {
	return MessageDrop{Type: messageType, Region: r.focus.ID, To: uint64(r.Victim)}
}

// applyHold returns the fault that keeps some replicas of a region from applying entries.
func (r *pairRound) applyHold(nodes Selector, g target.Region) Fault {
	return aimAt(r.target, g, func(region uint64) Fault { return holdApply{Nodes: nodes, Region: region} })
}

func (r *pairRound) holdVictim()  { r.keep(r.applyHold(Store(r.Victim), r.region())) }
func (r *pairRound) withholdLog() { r.keep(r.held(target.HeldLog), r.dropped(LogMessages)) }
func (r *pairRound) cutOff()      { r.keep(r.held(target.HeldVotes), Isolation(r.target, r.Victim)) }
func (r *pairRound) fillDisk()    { r.keep(DiskFaultOn(r.Victim, world.DiskFault{Low: true})) }

func (r *pairRound) restart(store world.NodeID) { r.Do(PowerLoss(r.target, store)).Heal(r.Proc) }

// delaySyncs makes the victim's disk slow, or stalls it.
func (r *pairRound) delaySyncs() {
	slow := world.DiskFault{Slow: (r.Election / 2).Truncate(time.Millisecond)}
	r.keep(DiskFaultOn(r.Victim, slow), DiskFaultOn(r.Victim, world.DiskFault{Stalls: true}))
}

// addEmptyVictim adds a replica whose snapshot does not arrive, on a spare store or in place of the victim.
func (r *pairRound) addEmptyVictim() {
	if spare := spareStores(r.target, r.region()); len(spare) > 0 && xrand.OneIn(r.Rand, 2) {
		r.turnTo(xrand.Pick(r.Rand, spare...))
	} else {
		r.request(r.region(), (*Administrator).remove)
	}
	r.keep(heldMessages{What: target.HeldSnapshot, Region: r.focus.ID}, r.dropped(snapshotMessages))
	r.request(r.region(), addition(r.Victim))
}

// makeLearner demotes the victim, or turns to a new learner.
func (r *pairRound) makeLearner() {
	if xrand.OneIn(r.Rand, 2) {
		r.turnTo(r.provideLearner())
	} else {
		r.request(r.region(), roleRequest(r.Victim, target.MakeLearner))
	}
	r.awaitState(r.Victim, target.ReplicaLearner, r.patience())
}

// makePromoting replaces a voter in a joint configuration, and turns to its replacement.
func (r *pairRound) makePromoting() {
	learner := r.provideLearner()
	r.request(r.region(), swap(r.chooseVoter(), learner))
	r.turnTo(learner)
	r.prolong(target.ReplicaPromoting)
}

// makeDemoting replaces the victim in a joint configuration.
func (r *pairRound) makeDemoting() {
	learner := r.provideLearner()
	if others := r.bystanders(); len(others) > 0 && (r.Victim == learner || r.Victim == r.focus.Leader) {
		r.turnTo(xrand.Pick(r.Rand, others...))
	}
	r.request(r.region(), swap(r.Victim, learner))
	r.prolong(target.ReplicaDemoting)
}

// prolong waits for a state that the next change would end, and usually keeps the victim in it.
func (r *pairRound) prolong(state target.ReplicaState) {
	r.awaitState(r.Victim, state, r.Election)
	if !xrand.OneIn(r.Rand, 4) {
		r.makeAbsent()
	}
}

// missRemoval removes the victim without its knowledge.
func (r *pairRound) missRemoval() {
	r.cutOff()
	r.request(r.region(), (*Administrator).remove)
}

// missRollback leaves the victim frozen for a merge that the others have rolled back.
func (r *pairRound) missRollback() {
	r.meanwhile = func() {
		r.awaitState(r.Victim, target.ReplicaFrozen, r.patience())
		r.makeAbsent()
	}
	r.rollBackMerge()
	r.meanwhile = nil
}

// outrun compacts the entries that the victim lacks, and keeps snapshots from it.
func (r *pairRound) outrun() {
	r.keep(r.held(target.HeldVotes), r.dropped(snapshotMessages))
	r.causeSnapshot()
}

// causeSnapshot makes the victim miss some entries, which the leader then compacts.
func (r *pairRound) causeSnapshot() {
	defer r.Do(r.dropped(LogMessages)).Heal(r.Proc)
	// If no client writes, the second compaction drops the command of the first.
	for range 2 {
		if !r.awaitState(r.Victim, target.ReplicaOutrun, 0 /* limit */) {
			r.CompactLogs(r.region())
		}
	}
}

// stallSender makes the leader send a snapshot that is delayed, or that it cannot finish reading.
func (r *pairRound) stallSender() {
	delay := heldMessages{What: target.HeldSnapshot, Region: r.region().ID}
	if r.focus.Leader != 0 {
		r.keep(delay, holdTasks{Nodes: Store(r.focus.Leader)})
		r.causeSnapshot()
	}
}

// stallReceiver makes the victim accept a snapshot whose rest is not sent, or whose tables it cannot write.
func (r *pairRound) stallReceiver() {
	unacknowledged := MessageDrop{Type: snapshotAckMessages, Region: r.focus.ID}
	r.keep(unacknowledged, holdTasks{Nodes: Store(r.Victim)})
	r.causeSnapshot()
}

// hibernation is the one state that the step finds instead of causing it. No fault brings it about, and
// a region that has just been used takes long to reach it.
var hibernation = replicaState{name: target.ReplicaHibernating, cause: (*pairRound).keepAsleep, needsProgress: true}

// findHibernating turns the round to a hibernating follower, and reports whether there is one.
func (r *pairRound) findHibernating() bool {
	if r.watch == nil {
		return false
	}
	for _, g := range r.RegionsWithSpareReplica() {
		for _, store := range g.Followers() {
			if slices.Contains(r.watch.ReplicaStates(store, g.ID), target.ReplicaHibernating) {
				r.original, r.focus, r.Victim = g, g, store
				return true
			}
		}
	}
	return false
}

// keepAsleep stops directing clients to the victim, and usually keeps its region's messages from it.
func (r *pairRound) keepAsleep() {
	r.leave()
	if !xrand.OneIn(r.Rand, 4) {
		r.keep(r.held(target.HeldVotes))
	}
	r.leave = r.Visit(target.Visit{Pause: r.Election / pairVisitsPerElection}, r.original)
}

// depose cuts the leader off while clients write to it. If it is only deaf, the others commit its tail.
func (r *pairRound) depose() {
	r.turnToLeader()
	deafness := oneWayCut(rest, Store(r.Victim))
	r.keep(Isolation(r.target, r.Victim), deafness, r.held(target.HeldVotes))
	before := r.focus
	attractClients(r.target, before)
	r.CompactLogs(before) // the command is a tail even if no client writes
	r.awaitElection(before)
}

// electHeldLeader gives the region a new leader while a change is stalled. Either it or its
// followers then apply that change first.
func (r *pairRound) electHeldLeader() {
	if followers := r.bystanders(); r.focus.Leader == r.Victim && len(followers) > 0 {
		r.turnTo(xrand.Pick(r.Rand, followers...))
	}
	if xrand.OneIn(r.Rand, 2) {
		r.holdVictim()
	}
	if !r.request(r.region(), (*Administrator).transferToVictim) {
		r.elect()
		r.turnToLeader()
	}
}

// stallTransfer starts a transfer whose target is not told to campaign.
func (r *pairRound) stallTransfer() {
	r.keep(MessageDrop{Type: campaignMessages, Region: r.focus.ID})
	r.propose(r.region(), xrand.Pick(r.Rand, (*Administrator).transferToVictim, (*Administrator).transfer))
}

// stallReads keeps the victim's reads waiting for their confirmation, or for their entries.
func (r *pairRound) stallReads() {
	if xrand.OneIn(r.Rand, 2) {
		r.turnToLeader()
		r.keep(r.dropped(heartbeatAckMessages))
	} else {
		r.keep(r.dropped(readIndexMessages), r.held(target.HeldLog))
	}
	attractClients(r.target, r.focus)
}
