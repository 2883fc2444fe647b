package steps

import (
	"slices"
	"sync/atomic" //tidy:sync a real system reports its states in parallel

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// This file provokes the changeStates, notices when a region has reached one, and begins the absence.

// interrupt provokes a state, and makes the victim absent in it. It reports whether the fault has met the
// state. If the plan omits the provocation, or if that fails, the victim is absent all the same.
func (r *interruption) interrupt(s changeState, way absence) (met bool) {
	var begun *absentNode
	r.act(provokeAction, "aims for the state "+s.name, func() {
		for i := 0; i < provocationsMax && begun == nil && !r.Failed(); i++ {
			if i > 0 { // the region may be too small to split, or PD may have undone the preparations
				r.Do(catalog.MessageDrop{Type: operatorMessages})
				r.chooseRegion(r.Rand)
				r.leave()
				r.visit()
			}
			begun = r.provoke(s, way)
			if target.IsPaced(r.Target) {
				break
			}
		}
	})
	r.absentSince = r.Proc.Now()
	if begun == nil {
		r.act(absenceAction, "continues without the state "+s.name, func() {
			r.keep(way.faults(r.cell.Role, r.Victim, r.Election)...)
		})
		return false
	}
	r.lasting = append(r.lasting, begun.fault)
	if begun.store != 0 {
		r.Victim = begun.store
		r.leave()
		r.visit()
	}
	return begun.fault.Accepted() && !begun.isLate
}

// absentNode is the result of a provocation that has reached its state.
type absentNode struct {
	// store is the victim, or 0 if that is PD's leader.
	store world.NodeID
	// fault is skipped if the plan omits it.
	fault nemesis.Injection
	// isLate is set if the state had ended before the fault was in place.
	isLate bool
}

// provoke makes one attempt to reach a state. It returns nil if that fails.
func (r *interruption) provoke(s changeState, way absence) *absentNode {
	r.within(roundWaitElections*r.Election, func() bool {
		return r.region().Leader != 0 && !r.focus.Merging && r.requests.Load() == 0
	})
	if r.region().Joint {
		r.submit((*Administrator).leaveJoint)
	}
	begin := s.prepare(r)
	store, ok := r.storeInRole()
	if begin == nil || !ok {
		return nil
	}
	var chosen fault.Fault
	if action := r.base + absenceAction; r.Step.Performs(action) {
		faults := xslices.Filter(way.faults(r.cell.Role, store, r.Election), r.CanInject)
		tasks := catalog.HoldTasks{Nodes: fault.Store(store)}
		if way.holdsTasks && s.hasTasks && r.cell.Role != followerRole && r.CanInject(tasks) {
			faults = []fault.Fault{tasks}
		}
		chosen = xslices.Nth(faults, r.Step.Rand(action).Uint64())
	}

	// The first to set isDecided is either the state, or the end of the wait for it.
	var isDecided atomic.Bool
	var result atomic.Pointer[absentNode]
	r.pending.Store(nil)
	defer r.watch(s, func(p world.Proc) {
		if !isDecided.Swap(true) {
			injection := r.Inject(p, r.base+absenceAction, chosen)
			isAnswered := s.isRequest && target.IsPaced(r.Target) && r.pending.Load() != nil &&
				r.pending.Load().Load() != nil
			result.Store(&absentNode{store: store, fault: injection, isLate: isAnswered})
		}
	})()
	begin()
	r.within(max(r.patience(), r.Election), func() bool { return isDecided.Load() || r.isRefused() })
	if isDecided.Swap(true) {
		r.within(roundDrainElections*r.Election, func() bool { return result.Load() != nil })
	}
	return result.Load()
}

// isRefused reports whether the request of the provocation has returned without an effect.
func (r *interruption) isRefused() bool {
	pending := r.pending.Load()
	return pending != nil && pending.Load() != nil && !pending.Load().Accepted()
}

// storeInRole returns the store that has the cell's role in the prepared change, or 0 for PD. ok is false
// if no node has it.
func (r *interruption) storeInRole() (store world.NodeID, ok bool) {
	g := r.region()
	switch r.cell.Role {
	case leaderRole:
		store = g.Leader
	case targetRole:
		store = r.partner
	case followerRole:
		if others := xslices.Difference(g.Voters(), []world.NodeID{g.Leader, r.partner}); len(others) > 0 {
			store = xrand.Pick(r.Rand, others...)
		}
	}
	return store, store != 0 || r.cell.Role == pdRole
}

// usesReports reports whether the target's ChangeFeed shows the state. That of a server lags behind.
func usesReports(in *nemesis.Injector, s changeState) bool {
	return s.isReported != nil && target.Has[target.ChangeFeed](in.Target) && !target.Has[target.Processes](in.Target)
}

// triggersOf returns the names of a state that the target knows.
func triggersOf(in *nemesis.Injector, s changeState) []string {
	return xslices.Filter(s.triggers, func(name string) bool {
		return slices.Contains(target.StatesOf(in.Target), name)
	})
}

func canWatch(in *nemesis.Injector, s changeState) bool {
	return usesReports(in, s) || len(triggersOf(in, s)) > 0
}

// watch calls reached in a new proc when the region in focus is in a state, until cancel is called. It may
// do so several times.
func (r *interruption) watch(s changeState, reached func(world.Proc)) (cancel func()) {
	region, other := r.focus.ID, r.other
	if usesReports(r.Injector, s) {
		return target.Capability[target.ChangeFeed](r.Target).WatchChanges(func(c target.Change) {
			if (c.Region == region || c.Region == other) && s.isReported(c) {
				r.Go(reached)
			}
		})
	}
	var cancels []func()
	for _, name := range triggersOf(r.Injector, s) {
		onMatch := func(p world.Proc, _ target.Match) { reached(p) }
		if cancel, err := target.OnState(r.Target, name, region, onMatch); err == nil {
			cancels = append(cancels, cancel)
		}
	}
	return func() {
		for _, cancel := range cancels {
			cancel()
		}
	}
}

// requesting returns a function that sends a request for the region in focus.
func (r *interruption) requesting(send adminRequest) func() {
	return func() { r.pending.Store(r.start(r.region(), send)) }
}

// chooseFollower makes a random voter other than the leader the partner, and reports whether there is one.
func (r *interruption) chooseFollower() bool {
	g := r.region()
	followers := target.UpOnly(r.Target, xslices.Without(g.Voters(), g.Leader))
	if len(followers) > 0 {
		r.partner = xrand.Pick(r.Rand, followers...)
	}
	return len(followers) > 0
}

func (r *interruption) prepareTransfer() (provoke func()) {
	if !r.chooseFollower() {
		return nil
	}
	return r.requesting(transferRequest(r.partner))
}

// prepareConfChange prepares an addition, a promotion, a demotion or a removal. A server with a single
// group replaces a member instead.
func (r *interruption) prepareConfChange() (provoke func()) {
	if !r.CanInject(anyAddition) && !r.CanInject(anyLearner) {
		return r.prepareReplacement()
	}
	prepares := []func() adminRequest{r.prepareAddition}
	if r.CanInject(anyRemoval) {
		prepares = append(prepares, r.prepareRemoval)
	}
	if r.CanInject(anyLearner) {
		prepares = append(prepares, r.preparePromotion, r.prepareDemotion)
	}
	return r.requesting(xrand.Pick(r.Rand, prepares...)())
}

func (r *interruption) prepareReplacement() (provoke func()) {
	if !r.chooseFollower() {
		return nil
	}
	replacement := catalog.ReplaceMember{Nodes: fault.Store(r.partner)}
	return r.requesting(func(a *Administrator, _ target.Region) nemesis.Injection { return a.Do(replacement) })
}

func (r *interruption) prepareJoint() (provoke func()) { return r.requesting(r.prepareSwap()) }

func (r *interruption) prepareSplit() (provoke func()) {
	parts := xrand.Between(r.Rand, 2, 3)
	return r.requesting(func(a *Administrator, g target.Region) nemesis.Injection { return a.splitInto(g, parts) })
}

// provideTarget returns a neighbor that another store leads, and makes that store the partner.
func (r *interruption) provideTarget() (into target.Region, ok bool) {
	into, ok = r.provideNeighbor()
	if !ok {
		return into, false
	}
	r.other, r.partner = into.ID, into.Leader
	if (into.Leader == 0 || into.Leader == r.region().Leader) && r.chooseFollower() {
		if !r.request(into, transferRequest(r.partner)) {
			r.partner = 0
		}
		r.awaitLeaders()
	}
	return into, true
}

func (r *interruption) prepareMerge() (provoke func()) {
	into, ok := r.provideTarget()
	if !ok {
		return nil
	}
	if r.Paired && xrand.OneIn(r.Rand, pairedRollbackOdds) {
		return func() { r.mergeIntoSplitting(into) }
	}
	return r.requesting(mergeRequest(into))
}

func (r *interruption) prepareRollback() (provoke func()) {
	into, ok := r.provideTarget()
	if !ok {
		return nil
	}
	return func() { r.mergeIntoSplitting(into) }
}

// prepareSnapshot prepares a snapshot for a new replica, or for one that has fallen behind the log.
func (r *interruption) prepareSnapshot() (provoke func()) {
	canAdd := r.CanInject(anyAddition) || r.CanInject(anyLearner)
	switch {
	case !canAdd && !r.CanInject(anyDrop):
		// Any of a server's commands may truncate the log.
		if commands := target.Optional(r.Target, target.AdminCommands.AdminCommands); len(commands) > 0 {
			r.Do(catalog.AdminCommand{What: xrand.Pick(r.Rand, commands...), Nodes: fault.EveryStore})
		}
		return r.prepareReplacement()
	case canAdd && (!r.CanInject(anyDrop) || xrand.OneIn(r.Rand, 2)):
		return r.requesting(r.prepareAddition())
	case !r.chooseFollower():
		return nil
	}
	return func() {
		defer r.Do(catalog.MessageDrop{Type: catalog.LogMessages, Region: r.focus.ID,
			To: uint64(r.partner)}).Heal(r.Proc)
		// If no client writes, the second compaction drops the command of the first.
		r.CompactLogs(r.region())
		r.CompactLogs(r.region())
	}
}
