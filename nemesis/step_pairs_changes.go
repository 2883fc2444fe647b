package nemesis

import (
	"slices"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

type regionChange struct {
	// name is a noun with its article.
	name string
	// needsOneOf holds an example of each fault that can cause the change.
	needsOneOf []Fault
	// perform makes the change, after any others that it presupposes.
	perform func(*pairRound)
	// allowsJoint is set if the change is valid in a joint configuration.
	allowsJoint bool
	// merges is set if the change needs a neighbor.
	merges bool
	// common is set if other changes, or the states, often entail this one.
	common bool
}

// In one of refusalOdds cases, a change is requested although a joint configuration forbids it.
const refusalOdds = 6

// regionChanges lists the changes that the step constructs. Each merge begins with a freeze.
var regionChanges = []regionChange{
	{
		name: "a transfer", needsOneOf: []Fault{TransferLeader{}},
		perform: (*pairRound).moveLeader, allowsJoint: true, common: true,
	},
	{
		name: "an election", needsOneOf: []Fault{anyDrop, anyKill},
		perform: (*pairRound).elect, allowsJoint: true, common: true,
	},
	{
		name: "an addition", needsOneOf: []Fault{anyAddition, anyLearner},
		perform: (*pairRound).addMember, common: true,
	},
	{name: "a promotion", needsOneOf: []Fault{anyLearner}, perform: (*pairRound).promoteMember, common: true},
	{name: "a demotion", needsOneOf: []Fault{anyLearner}, perform: (*pairRound).demoteMember},
	{name: "a removal", needsOneOf: []Fault{anyRemoval}, perform: (*pairRound).removeMember},
	{
		name: "a joint configuration", needsOneOf: []Fault{anyJoint},
		perform: (*pairRound).beginJoint, common: true,
	},
	{
		name: "the end of a joint configuration", needsOneOf: []Fault{anyJoint},
		perform: (*pairRound).endJoint, allowsJoint: true,
	},
	{name: "a split", needsOneOf: []Fault{Split{}}, perform: (*pairRound).splitInTwo},
	{
		name: "a batch split", needsOneOf: []Fault{batchSplit{Keys: batchSplitMin}},
		perform: (*pairRound).splitInThree,
	},
	{
		name: "a merge into a neighbor", needsOneOf: []Fault{Merge{}},
		perform: (*pairRound).mergeAsSource, merges: true,
	},
	{
		name: "a merge of a neighbor", needsOneOf: []Fault{Merge{}},
		perform: (*pairRound).mergeAsTarget, merges: true,
	},
	{
		name: "the rollback of a merge", needsOneOf: []Fault{Merge{}},
		perform: (*pairRound).rollBackMerge, merges: true,
	},
	{
		name: "a compaction", needsOneOf: []Fault{anyDrop},
		perform: (*pairRound).compact, allowsJoint: true, common: true,
	},
}

// submit sends the request that makes the change of the region in focus.
func (r *pairRound) submit(send adminRequest) {
	r.submitWith(r.applyHold(everyStore, r.region()), send)
}

// submitConf is submit for a conf change. It stalls the change before its commit, because no replica
// campaigns while it has yet to apply a committed one.
func (r *pairRound) submitConf(send adminRequest) {
	r.submitWith(MessageDrop{Type: logAckMessages, Region: r.region().ID}, send)
}

// submitWith implements submit. If a state must begin while the change is under way, the fault stall
// keeps the change from taking effect until then.
func (r *pairRound) submitWith(stall Fault, send adminRequest) {
	if r.meanwhile == nil {
		r.request(r.region(), send)
		return
	}
	hold := r.Do(stall)
	result := r.propose(r.region(), send)
	r.interject()
	hold.Heal(r.Proc)
	r.awaitResult(result)
}

// moveLeader transfers the leadership to the victim or, if that fails or is not tried, to another voter.
func (r *pairRound) moveLeader() {
	r.interject()
	if !xrand.OneIn(r.Rand, 3) || !r.request(r.region(), (*Administrator).transferToVictim) {
		r.request(r.region(), (*Administrator).transfer)
	}
}

// makeVictimLead transfers the leadership of each part to the victim.
func (r *pairRound) makeVictimLead() {
	for _, part := range r.parts() {
		r.start(part, (*Administrator).transferToVictim)
	}
}

// elect silences or restarts the leader, and waits for the next one.
func (r *pairRound) elect() {
	r.interject()
	g := r.region()
	if g.Leader != 0 && (!r.CanInject(anyDrop) || xrand.OneIn(r.Rand, 4) && r.CanInject(anyKill)) {
		r.restart(g.Leader)
	} else {
		defer r.Do(MessageDrop{Type: heartbeatMessages, Region: g.ID}).Heal(r.Proc)
		defer r.Do(MessageDrop{Type: LogMessages, Region: g.ID}).Heal(r.Proc)
	}
	r.awaitElection(g)
}

// awaitElection waits until the region has another leader, or another term, than before.
func (r *pairRound) awaitElection(before target.Region) {
	r.within(pairWaitElections*r.Election/2, func() bool {
		now := r.region()
		return now.Leader != 0 && (now.Leader != before.Leader || now.Term > before.Term)
	})
}

// addMember adds a replica. If every store has one, it removes one first.
func (r *pairRound) addMember() {
	if len(spareStores(r.target, r.region())) == 0 {
		r.request(r.region(), removal(r.chooseMember()))
	}
	r.submitConf((*Administrator).addLearner)
}

func (r *pairRound) promoteMember() { r.submitConf(roleRequest(r.provideLearner(), target.MakeVoter)) }
func (r *pairRound) demoteMember() {
	r.submitConf(roleRequest(r.provideSurplusVoter(), target.MakeLearner))
}

func (r *pairRound) removeMember() {
	provide := r.provideSurplusVoter
	if xrand.OneIn(r.Rand, 3) && r.CanInject(anyLearner) {
		provide = r.provideLearner
	}
	r.submitConf(removal(provide()))
}

// beginJoint swaps a voter and a learner in a joint configuration.
func (r *pairRound) beginJoint() {
	learner := r.provideLearner()
	r.submitConf(swap(r.chooseVoter(), learner))
}

// endJoint leaves a joint configuration, which it enters first if necessary.
func (r *pairRound) endJoint() {
	if !r.region().Joint {
		learner := r.provideLearner()
		r.request(r.region(), swap(r.chooseVoter(), learner))
	}
	r.submitConf((*Administrator).leaveJoint)
}

// chooseVoter returns a random voter, with a preference for the victim.
func (r *pairRound) chooseVoter() world.NodeID {
	voters := r.region().Voters()
	if len(voters) == 0 || slices.Contains(voters, r.Victim) && xrand.OneIn(r.Rand, 2) {
		return r.Victim
	}
	return xrand.Pick(r.Rand, voters...)
}

// chooseMember returns a learner or, if there is none, a voter.
func (r *pairRound) chooseMember() world.NodeID {
	if learners := learnersOf(r.region()); len(learners) > 0 {
		return xrand.Pick(r.Rand, learners...)
	}
	return r.chooseVoter()
}

// provideLearner returns the store of a learner, which it may first have to add or demote. It often
// passes over the victim, which may be unable to catch up.
func (r *pairRound) provideLearner() world.NodeID {
	g := r.region()
	learners, spare := learnersOf(g), without(spareStores(r.target, g), []world.NodeID{r.Victim})
	if len(spare) > 0 && !xrand.OneIn(r.Rand, 3) {
		learners = without(learners, []world.NodeID{r.Victim})
	}
	if len(learners) > 0 {
		return xrand.Pick(r.Rand, learners...)
	}
	if len(spare) == 0 {
		store := r.chooseVoter()
		r.request(g, roleRequest(store, target.MakeLearner))
		return store
	}
	store := xrand.Pick(r.Rand, spare...)
	if r.request(g, addition(store)) {
		r.awaitState(store, target.ReplicaLearner, r.Election)
	}
	return store
}

// provideSurplusVoter returns a voter without which the region can continue despite the victim's state.
// It may first have to add another.
func (r *pairRound) provideSurplusVoter() world.NodeID {
	store := r.chooseVoter()
	remaining := without(r.focus.Voters(), []world.NodeID{store, r.Victim})
	if len(remaining) < replicasMin && len(r.focus.Voters()) < len(storesOf(r.target)) {
		r.request(r.region(), roleRequest(r.provideLearner(), target.MakeVoter))
	}
	return store
}

func (r *pairRound) splitInTwo() { r.submit((*Administrator).split) }

func (r *pairRound) splitInThree() {
	r.submit(func(a *Administrator, g target.Region) Injection { return a.splitInto(g, 3) })
}

// mergeAsSource merges the region into a neighbor. A state may begin before or after the freeze.
func (r *pairRound) mergeAsSource() {
	if into, ok := r.provideNeighbor(); ok {
		r.submitWith(r.applyHold(everyStore, xrand.Pick(r.Rand, into, r.region())), mergeRequest(into))
	}
}

func (r *pairRound) mergeAsTarget() {
	if source, ok := r.provideNeighbor(); ok {
		r.submit(func(a *Administrator, g target.Region) Injection { return a.Do(mergeInto(a.target, source, g)) })
	}
}

// rollBackMerge merges the region into a neighbor that is about to split. The two requests merely race
// unless the target can hold the neighbor's log.
func (r *pairRound) rollBackMerge() {
	into, ok := r.provideNeighbor()
	if !ok {
		return
	}
	hold := r.Do(heldMessages{What: target.HeldLog, Region: into.ID})
	r.propose(into, (*Administrator).split)
	result := r.start(r.region(), mergeRequest(into))
	r.within(r.patience(), func() bool { return r.region().Merging || result.Load() != nil })
	if r.meanwhile != nil && xrand.OneIn(r.Rand, 2) && r.focus.Merging {
		// The state begins once the rollback is in the log, instead of before.
		r.awaitState(r.Victim, target.ReplicaFrozen, r.patience())
		neighborHold := hold
		hold = r.Do(r.applyHold(everyStore, r.region()))
		neighborHold.Heal(r.Proc)
		r.Proc.Sleep(r.Election / 2)
	}
	r.interject()
	hold.Heal(r.Proc)
	r.within(r.Election, func() bool { return !r.region().Merging })
}

// obstructMerge merges a neighbor into the region, whose new leader gets no answer to its entries from one
// replica. That leader cannot know whether the replica is able to absorb the neighbor. The fault lasts until
// the region has absorbed the neighbor or declined to, which both change its version.
func (r *pairRound) obstructMerge() {
	if _, ok := r.neighbor(r.region()); !ok && r.request(r.region(), (*Administrator).split) {
		r.awaitLeaders()
	}
	source, ok := r.neighbor(r.region())
	if !ok || source.Leader == 0 {
		return
	}
	// The source's leader must not lead the target too, or it would see the obstacle and refuse to freeze.
	r.turnTo(source.Leader)
	defer r.Do(r.dropped(LogMessages)).Heal(r.Proc)
	if !r.request(r.region(), (*Administrator).transfer) {
		return
	}
	into := r.region()
	result := r.start(source, mergeRequest(into))
	r.within(pairWaitElections*r.Election, func() bool {
		isRefused := result.Load() != nil && !result.Load().TookEffect
		return isRefused || r.region().Version > into.Version
	})
}

// provideNeighbor returns a neighbor with which the region can merge. It adapts the replicas of one that
// has a replica on the victim's store, which a new neighbor could not get, and otherwise splits the region.
func (r *pairRound) provideNeighbor() (neighbor target.Region, ok bool) {
	g := r.region()
	if neighbor, ok := r.neighbor(g); ok {
		return neighbor, true
	}
	candidates := xslices.Filter(r.Regions(), func(n target.Region) bool {
		return areAdjacent(g, n) && !n.Idle && slices.Contains(n.Stores(), r.Victim)
	})
	if len(candidates) > 0 && slices.Contains(g.Stores(), r.Victim) {
		r.align(xrand.Pick(r.Rand, candidates...), g)
	} else if r.request(g, (*Administrator).split) {
		r.awaitLeaders()
	}
	return r.neighbor(r.region())
}

// align gives the region n the stores and roles of model. It stops at the first failure.
func (r *pairRound) align(n, model target.Region) {
	requests := xslices.Map(without(model.Stores(), n.Stores()), addition)
	if r.CanInject(anyLearner) {
		for _, store := range without(model.Voters(), n.Voters()) {
			requests = append(requests, roleRequest(store, target.MakeVoter))
		}
	}
	for _, store := range n.Stores() {
		if !slices.Contains(model.Stores(), store) {
			requests = append(requests, removal(store))
		} else if slices.Contains(without(n.Voters(), model.Voters()), store) {
			requests = append(requests, roleRequest(store, target.MakeLearner))
		}
	}
	for _, send := range requests {
		if !r.request(n, send) {
			return
		}
	}
}

func (r *pairRound) compact() {
	r.submit(func(a *Administrator, g target.Region) Injection {
		a.CompactLogs(g)
		return Injection{}
	})
}

func addition(store world.NodeID) adminRequest {
	return func(a *Administrator, g target.Region) Injection { return a.addReplica(g, store) }
}

func removal(store world.NodeID) adminRequest {
	return func(a *Administrator, g target.Region) Injection { return a.Do(RemoveFrom(a.target, g, store)) }
}

func mergeRequest(into target.Region) adminRequest {
	return func(a *Administrator, g target.Region) Injection { return a.Do(mergeInto(a.target, g, into)) }
}

// roleRequest returns the request that promotes or demotes the replica on a store.
func roleRequest(store world.NodeID, kind target.PeerChangeKind) adminRequest {
	return func(a *Administrator, g target.Region) Injection {
		return a.Do(aimAtStore(a.target, g, store, g.Stores(), func(region, on uint64) Fault {
			return roleChange{Region: region, On: on, Kind: kind}
		}))
	}
}

// swap returns the request that exchanges the roles of a voter and a learner. The joint configuration
// lasts until leaveJoint, or until the end of the round.
func swap(voter, learner world.NodeID) adminRequest {
	return func(a *Administrator, g target.Region) Injection {
		to := slices.Index(learnersOf(g), learner)
		if to < 0 {
			return a.Do(nil)
		}
		return a.Do(aimAtStore(a.target, g, voter, g.Voters(), func(region, from uint64) Fault {
			return jointFault{Region: region, From: from, To: uint64(to), Swaps: 1, Explicit: true, Learners: true}
		}))
	}
}
