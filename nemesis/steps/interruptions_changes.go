package steps

import (
	"slices"
	"sync/atomic" //tidy:sync the states of a real system are reported in parallel

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// regionChange is a change that a region undergoes while a node is absent.
type regionChange struct {
	// name is a noun with its article.
	name string
	// needsOneOf holds an example of each fault that can cause the change.
	needsOneOf []fault.Fault
	// perform makes the change, after any others that it presupposes.
	perform func(*interruption)
	// allowsJoint is set if the change is valid in a joint configuration.
	allowsJoint bool
	// common is set if other changes often entail this one.
	common bool
}

// In one of refusalOdds cases, a change is requested although a joint configuration forbids it.
const refusalOdds = 6

// regionChanges lists the changes that the step constructs. Each merge begins with a freeze.
var regionChanges = []regionChange{
	{
		name: "a transfer", needsOneOf: []fault.Fault{catalog.TransferLeader{}},
		perform: (*interruption).moveLeader, allowsJoint: true, common: true,
	},
	{
		name: "an election", needsOneOf: []fault.Fault{anyDrop, anyKill},
		perform: (*interruption).elect, allowsJoint: true, common: true,
	},
	{
		name: "an addition", needsOneOf: []fault.Fault{anyAddition, anyLearner},
		perform: (*interruption).addMember, common: true,
	},
	{name: "a promotion", needsOneOf: []fault.Fault{anyLearner}, perform: (*interruption).promoteMember, common: true},
	{name: "a demotion", needsOneOf: []fault.Fault{anyLearner}, perform: (*interruption).demoteMember},
	{name: "a removal", needsOneOf: []fault.Fault{anyRemoval}, perform: (*interruption).removeMember},
	{
		name: "a joint configuration", needsOneOf: []fault.Fault{anyJoint},
		perform: (*interruption).beginJoint, common: true,
	},
	{
		name: "the end of a joint configuration", needsOneOf: []fault.Fault{anyJoint},
		perform: (*interruption).endJoint, allowsJoint: true,
	},
	{name: "a split", needsOneOf: []fault.Fault{catalog.Split{}}, perform: (*interruption).splitInTwo},
	{
		name: "a batch split", needsOneOf: []fault.Fault{catalog.BatchSplit{Keys: catalog.BatchSplitMin}},
		perform: (*interruption).splitInThree,
	},
	{
		name: "a merge into a neighbor", needsOneOf: []fault.Fault{catalog.Merge{}},
		perform: (*interruption).mergeAsSource,
	},
	{
		name: "a merge of a neighbor", needsOneOf: []fault.Fault{catalog.Merge{}},
		perform: (*interruption).mergeAsTarget,
	},
	{
		name: "the rollback of a merge", needsOneOf: []fault.Fault{catalog.Merge{}},
		perform: (*interruption).rollBackMerge,
	},
	{
		name: "a compaction", needsOneOf: []fault.Fault{anyDrop},
		perform: (*interruption).compact, allowsJoint: true, common: true,
	},
}

// submit sends the request that makes a change of the region in focus.
func (r *interruption) submit(send adminRequest) { r.request(r.region(), send) }

// moveLeader transfers the leadership to the victim or, if that fails or is not tried, to another voter.
func (r *interruption) moveLeader() {
	if !xrand.OneIn(r.Rand, 3) || !r.request(r.region(), transferRequest(r.Victim)) {
		r.submit((*Administrator).transfer)
	}
}

// elect silences or restarts the leader, and waits for the next one.
func (r *interruption) elect() {
	g := r.region()
	if g.Leader != 0 && (!r.CanInject(anyDrop) || xrand.OneIn(r.Rand, 4) && r.CanInject(anyKill)) {
		r.Do(catalog.PowerLoss(r.Target, g.Leader)).Heal(r.Proc)
	} else {
		defer r.Do(catalog.MessageDrop{Type: heartbeatMessages, Region: g.ID}).Heal(r.Proc)
		defer r.Do(catalog.MessageDrop{Type: catalog.LogMessages, Region: g.ID}).Heal(r.Proc)
	}
	r.awaitElection(g)
}

// awaitElection waits until the region has another leader, or another term, than before.
func (r *interruption) awaitElection(before target.Region) {
	r.within(roundWaitElections*r.Election/2, func() bool {
		now := r.region()
		return now.Leader != 0 && (now.Leader != before.Leader || now.Term > before.Term)
	})
}

func (r *interruption) addMember() { r.submit(r.prepareAddition()) }

func (r *interruption) promoteMember() { r.submit(r.preparePromotion()) }

func (r *interruption) demoteMember() { r.submit(r.prepareDemotion()) }

func (r *interruption) removeMember() { r.submit(r.prepareRemoval()) }

func (r *interruption) beginJoint() { r.submit(r.prepareSwap()) }

// The following functions make the changes that a conf change presupposes. They return its request, and
// make the store that it concerns the partner.

// prepareAddition first removes a replica if every store has one.
func (r *interruption) prepareAddition() adminRequest {
	if len(target.SpareStores(r.Target, r.region())) == 0 {
		r.submit(removal(r.chooseMember()))
		r.awaitLeaders()
	}
	r.partner = 0
	if spare := target.SpareStores(r.Target, r.region()); len(spare) > 0 {
		r.partner = xrand.Pick(r.Rand, spare...)
	}
	return addition(r.partner)
}

func (r *interruption) preparePromotion() adminRequest {
	r.partner = r.provideLearner()
	return roleRequest(r.partner, target.MakeVoter)
}

func (r *interruption) prepareDemotion() adminRequest {
	r.partner = r.provideSurplusVoter()
	return roleRequest(r.partner, target.MakeLearner)
}

func (r *interruption) prepareRemoval() adminRequest {
	provide := r.provideSurplusVoter
	if xrand.OneIn(r.Rand, 3) && r.CanInject(anyLearner) {
		provide = r.provideLearner
	}
	r.partner = provide()
	return removal(r.partner)
}

// prepareSwap prepares a joint configuration in which a voter and a learner exchange their roles.
func (r *interruption) prepareSwap() adminRequest {
	learner := r.provideLearner()
	voter := r.chooseVoter()
	r.partner = xrand.Pick(r.Rand, voter, learner)
	return swap(voter, learner)
}

// endJoint leaves a joint configuration, which it enters first if necessary.
func (r *interruption) endJoint() {
	if !r.region().Joint {
		r.beginJoint()
	}
	r.submit((*Administrator).leaveJoint)
}

// chooseVoter returns a random voter, with a preference for the victim.
func (r *interruption) chooseVoter() world.NodeID {
	voters := r.region().Voters()
	if len(voters) == 0 || slices.Contains(voters, r.Victim) && xrand.OneIn(r.Rand, 2) {
		return r.Victim
	}
	return xrand.Pick(r.Rand, voters...)
}

// chooseMember returns a learner or, if there is none, a voter.
func (r *interruption) chooseMember() world.NodeID {
	if learners := catalog.LearnersOf(r.region()); len(learners) > 0 {
		return xrand.Pick(r.Rand, learners...)
	}
	return r.chooseVoter()
}

// provideLearner returns the store of a learner, which it may first have to add or demote. It often
// passes over the victim, which may be unable to catch up.
func (r *interruption) provideLearner() world.NodeID {
	g := r.region()
	learners, spare := catalog.LearnersOf(g), xslices.Without(target.SpareStores(r.Target, g), r.Victim)
	if len(spare) > 0 && !xrand.OneIn(r.Rand, 3) {
		learners = xslices.Without(learners, r.Victim)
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
	var hasData atomic.Bool
	defer r.watch(changeState{isReported: isInstalled}, func(world.Proc) { hasData.Store(true) })()
	if r.request(g, addition(store)) {
		r.within(r.Election, hasData.Load)
		r.awaitLeaders()
	}
	return store
}

// provideSurplusVoter returns a voter without which the region can continue despite the victim's absence.
// It may first have to add another.
func (r *interruption) provideSurplusVoter() world.NodeID {
	store := r.chooseVoter()
	remaining := xslices.Difference(r.focus.Voters(), []world.NodeID{store, r.Victim})
	if len(remaining) < catalog.ReplicasMin && len(r.focus.Voters()) < len(target.StoresOf(r.Target)) {
		r.request(r.region(), roleRequest(r.provideLearner(), target.MakeVoter))
	}
	return store
}

func (r *interruption) splitInTwo() { r.submit((*Administrator).split) }

func (r *interruption) splitInThree() {
	r.submit(func(a *Administrator, g target.Region) nemesis.Injection { return a.splitInto(g, 3) })
}

func (r *interruption) mergeAsSource() {
	if into, ok := r.provideNeighbor(); ok {
		r.submit(mergeRequest(into))
	}
}

func (r *interruption) mergeAsTarget() {
	if source, ok := r.provideNeighbor(); ok {
		r.submit(func(a *Administrator, g target.Region) nemesis.Injection {
			return a.Do(mergeInto(a.Target, source, g))
		})
	}
}

func (r *interruption) rollBackMerge() {
	if into, ok := r.provideNeighbor(); ok {
		r.mergeIntoSplitting(into)
		r.within(r.Election, func() bool { return !r.region().Merging })
	}
}

// mergeIntoSplitting merges the region into a neighbor that is about to split, so that the merge must be
// rolled back. The two requests merely race unless the target can hold the neighbor's log.
func (r *interruption) mergeIntoSplitting(into target.Region) {
	defer r.Do(catalog.HeldMessages{What: target.HeldLog, Region: into.ID}).Heal(r.Proc)
	r.propose(into, (*Administrator).split)
	result := r.start(r.region(), mergeRequest(into))
	r.within(r.patience(), func() bool { return r.region().Merging || result.Load() != nil })
}

// obstructMerge merges a neighbor into the region, whose new leader gets no answer to its entries from one
// replica. That leader cannot know whether the replica is able to absorb the neighbor. The fault lasts until
// the region has absorbed the neighbor or declined to, which both change its version.
func (r *interruption) obstructMerge() {
	if _, ok := r.neighbor(r.region()); !ok && r.request(r.region(), (*Administrator).split) {
		r.awaitLeaders()
	}
	source, ok := r.neighbor(r.region())
	if !ok || source.Leader == 0 {
		return
	}
	// The source's leader must not lead the target too, or it would see the obstacle and refuse to freeze.
	r.Victim = source.Leader
	defer r.Do(catalog.MessageDrop{Type: catalog.LogMessages, Region: r.focus.ID, To: uint64(r.Victim)}).Heal(r.Proc)
	if !r.request(r.region(), (*Administrator).transfer) {
		return
	}
	into := r.region()
	result := r.start(source, mergeRequest(into))
	r.within(roundWaitElections*r.Election, func() bool {
		isRefused := result.Load() != nil && !result.Load().TookEffect
		return isRefused || r.region().Version > into.Version
	})
}

// provideNeighbor returns a neighbor with which the region can merge. It adapts the replicas of one that
// has a replica on the victim's store, which a new neighbor could not get, and otherwise splits the region.
func (r *interruption) provideNeighbor() (neighbor target.Region, ok bool) {
	g := r.region()
	if neighbor, ok := r.neighbor(g); ok {
		return neighbor, true
	}
	candidates := xslices.Filter(r.Regions(), func(n target.Region) bool {
		return catalog.AreAdjacent(g, n) && !n.Idle && slices.Contains(n.Stores(), r.Victim)
	})
	if len(candidates) > 0 && slices.Contains(g.Stores(), r.Victim) {
		r.align(xrand.Pick(r.Rand, candidates...), g)
	} else if r.request(g, (*Administrator).split) {
		r.awaitLeaders()
	}
	return r.neighbor(r.region())
}

// align gives the region n the stores and roles of model. It stops at the first failure.
func (r *interruption) align(n, model target.Region) {
	requests := xslices.Map(xslices.Difference(model.Stores(), n.Stores()), addition)
	if r.CanInject(anyLearner) {
		for _, store := range xslices.Difference(model.Voters(), n.Voters()) {
			requests = append(requests, roleRequest(store, target.MakeVoter))
		}
	}
	for _, store := range n.Stores() {
		if !slices.Contains(model.Stores(), store) {
			requests = append(requests, removal(store))
		} else if slices.Contains(xslices.Difference(n.Voters(), model.Voters()), store) {
			requests = append(requests, roleRequest(store, target.MakeLearner))
		}
	}
	for _, send := range requests {
		if !r.request(n, send) {
			return
		}
	}
}

func (r *interruption) compact() {
	r.submit(func(a *Administrator, g target.Region) nemesis.Injection {
		a.CompactLogs(g)
		return nemesis.Injection{}
	})
}

func transferRequest(to world.NodeID) adminRequest {
	return func(a *Administrator, g target.Region) nemesis.Injection {
		return a.Do(catalog.TransferTo(a.Target, g, to))
	}
}

func addition(store world.NodeID) adminRequest {
	return func(a *Administrator, g target.Region) nemesis.Injection { return a.addReplica(g, store) }
}

func removal(store world.NodeID) adminRequest {
	return func(a *Administrator, g target.Region) nemesis.Injection {
		return a.Do(catalog.RemoveFrom(a.Target, g, store))
	}
}

func mergeRequest(into target.Region) adminRequest {
	return func(a *Administrator, g target.Region) nemesis.Injection { return a.Do(mergeInto(a.Target, g, into)) }
}

// roleRequest returns the request that promotes or demotes the replica on a store.
func roleRequest(store world.NodeID, kind target.PeerChangeKind) adminRequest {
	return func(a *Administrator, g target.Region) nemesis.Injection {
		return a.Do(catalog.AimAtStore(a.Target, g, store, g.Stores(), func(region, on uint64) fault.Fault {
			return catalog.RoleChange{Region: region, On: on, Kind: kind}
		}))
	}
}

// swap returns the request that exchanges the roles of a voter and a learner. The joint configuration
// lasts until leaveJoint, or until the end of the round.
func swap(voter, learner world.NodeID) adminRequest {
	return func(a *Administrator, g target.Region) nemesis.Injection {
		to := slices.Index(catalog.LearnersOf(g), learner)
		if to < 0 {
			return a.Do(nil)
		}
		return a.Do(catalog.AimAtStore(a.Target, g, voter, g.Voters(), func(region, from uint64) fault.Fault {
			return catalog.JointChange{Region: region, From: from, To: uint64(to), Swaps: 1, Explicit: true,
				Learners: true}
		}))
	}
}
