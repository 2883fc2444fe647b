package schedule

import (
	"cmp"
	"slices"

	"ordeal/pd/core"
)

// Planner decides which operators get the free slots of a Controller. It starts as many as the
// limits allow, in the order of their priorities. While work of PrioritySpace or higher waits for a
// slot, no less urgent move starts, since it would compete for disks and links. Work that is
// impossible, such as a repair without a target store, holds up nothing.
//
// There is no rate limit, because no rate suits both empty and full regions. An operator starts
// when another ends, so the speed of the stores sets the pace. Urgent work does not cancel the
// moves of other regions, which would waste their snapshots, and has no limits of its own, which
// would multiply the load on a store.
//
// The checkers' work is kept in a backlog, so that finding the next operator needs no scan. Only a
// change in the condition of a store makes the Planner check all regions.
//
// The zero value is ready to use.
type Planner struct {
	backlog backlog
	// conditions are those under which all regions were last checked.
	conditions conditions
	// lacksSpace is true if a move that relieves a store was waiting for a slot when last planned.
	lacksSpace bool
	// hasNews is true if a region has entered the backlog, or was confirmed in it, since the last
	// round.
	hasNews bool
	// ended lists the distinct kinds of the operators that have ended since the last round.
	ended []Kind
	// hasFreedMove is true if a move may have become possible since the last round: one of those
	// operators belonged to groupMoves, the conditions have changed, or a tick has passed.
	hasFreedMove bool
}

// conditions holds the facts, apart from a region's own state, whose change may give many regions
// new work or a new priority at once.
type conditions struct {
	replicas int
	checkers int
	stores   []storeCondition
}

// storeCondition is the part of conditions that describes one store.
type storeCondition struct {
	state    core.StoreState
	isAlive  bool
	isTarget bool
}

// Round is one opportunity to start operators. It is valid until the cluster changes.
type Round struct {
	Input
	// Schedulers holds the checkers and schedulers that may create operators.
	Schedulers *SchedulerSet
	// Start passes an operator to the Controller, and reports whether it was accepted.
	Start func(*Operator) bool
}

// Inspect runs the checkers on r, and updates its entry in the backlog.
func (p *Planner) Inspect(round *Round, r *core.RegionInfo) {
	o := round.Schedulers.Check(round.dryRun(), r)
	if o == nil {
		p.backlog.remove(r.ID())
		return
	}
	p.backlog.put(r.ID(), queueKey{priority: o.Priority, source: cmp.Or(o.sender, o.source())})
	p.hasNews = true
}

// OnEnded records that o has ended, so that the next round fills its slot.
func (p *Planner) OnEnded(o *Operator) {
	if !slices.Contains(p.ended, o.Kind) {
		p.ended = append(p.ended, o.Kind)
	}
	p.hasFreedMove = p.hasFreedMove || o.limitGroup() == groupMoves
}

// Tick starts all operators that the checkers and schedulers have, as far as the limits allow.
func (p *Planner) Tick(round *Round) {
	p.hasFreedMove = true
	p.fill(round, func(Kind) bool { return true })
}

// Refill starts the operators that have become possible since the last round, because a region was
// inspected or an operator has ended. It costs almost nothing if neither has happened.
//
// A balancing scheduler may search for long without a result, so it runs only to replace its own
// operators. The scatter scheduler never runs out of work, and runs only on ticks.
func (p *Planner) Refill(round *Round) {
	p.fill(round, func(kind Kind) bool {
		isUrgent := kind.Priority() > PriorityBalance
		return isUrgent || (kind != KindScatter && slices.Contains(p.ended, kind))
	})
}

// StartFor starts the operator that r needs, if the limits and more urgent work allow it. It
// complements a round, which tries only some regions of a long queue, and may have freed r from a
// merge.
func (p *Planner) StartFor(round *Round, r *core.RegionInfo) {
	p.Inspect(round, r)
	if e, found := p.backlog.entries[r.ID()]; found && p.hasSlot(round, e.queue) {
		p.startCheckerOperator(round, r)
	}
}

// fill starts operators in the order of their priorities. isDue selects the schedulers that run.
func (p *Planner) fill(round *Round, isDue func(Kind) bool) {
	if p.updateConditions(round) {
		round.Snapshot.Ascend(nil, nil, func(r *core.RegionInfo) bool {
			p.Inspect(round, r)
			return true
		})
		p.hasFreedMove = true
	}
	if p.hasNews || p.hasFreedMove {
		p.serveBacklog(round, func(q *queue) bool { return q.priority > PrioritySpace })
		if p.hasFreedMove {
			p.relieveStores(round)
		}
		p.serveBacklog(round, func(q *queue) bool { return q.priority <= PrioritySpace })
	}
	if p.hasFreedMove || len(p.ended) > 0 {
		for _, s := range round.Schedulers.Running(round.Snapshot.Now()) {
			if isDue(s.kind) {
				p.exhaust(round, s.Schedule)
			}
		}
	}
	p.hasNews = false
	p.hasFreedMove = false
	p.ended = p.ended[:0]
}

// updateConditions records the current conditions, and reports whether they have changed.
func (p *Planner) updateConditions(round *Round) (changed bool) {
	c := &p.conditions
	stores := round.Snapshot.Stores()
	checkers := round.Schedulers.activeCheckers(round.Snapshot.Now())
	if c.replicas != round.Replicas || c.checkers != checkers || len(c.stores) != len(stores) {
		*c = conditions{replicas: round.Replicas, checkers: checkers, stores: make([]storeCondition, len(stores))}
		changed = true
	}
	for i := range stores {
		s := &stores[i]
		isTarget := !s.IsLowSpace() && filterOverloaded(round.Input, s) == ""
		current := storeCondition{state: s.State, isAlive: s.Alive, isTarget: isTarget}
		changed = changed || current != c.stores[i]
		c.stores[i] = current
	}
	return changed
}

// input returns the input of a decision that must yield to more urgent work.
func (p *Planner) input(round *Round) Input {
	in := round.Input
	switch queues := p.backlog.queues; {
	case len(queues) > 0 && queues[0].priority > PrioritySpace:
		in.waiting = queues[0].priority
	case p.lacksSpace:
		in.waiting = PrioritySpace
	}
	return in
}

// exhaust starts the operators of a scheduler until it has none, or one is rejected. Each takes a
// slot, so the limits bound the loop.
func (p *Planner) exhaust(round *Round, schedule func(Input) *Operator) {
	for {
		if o := schedule(p.input(round)); o == nil || !round.Start(o) {
			return
		}
	}
}

// relieveStores starts the moves off stores that are low on space. They are a part of
// balance-region, and are paused with it.
func (p *Planner) relieveStores(round *Round) {
	p.lacksSpace = false
	if round.Schedulers.Runs(string(KindBalanceRegion), round.Snapshot.Now()) {
		p.exhaust(round, RelieveLowSpace)
		p.lacksSpace = RelieveLowSpace(round.dryRun()) != nil
	}
}

// serveBacklog starts operators for the regions in the selected queues, most urgent first.
func (p *Planner) serveBacklog(round *Round, selects func(*queue) bool) {
	for _, q := range slices.Clone(p.backlog.queues) {
		if selects(q) {
			p.serveQueue(round, q)
		}
	}
}

// serveQueue starts operators for the regions of q. It drops those that no longer need one or
// cannot get one, so that q remains only if a limit is all that holds up some region.
func (p *Planner) serveQueue(round *Round, q *queue) {
	// The search ends after some regions whose targets are all at their limits, and the next one
	// continues with other regions. Unless a slot was freed, the first such region is enough.
	attempts := 1
	if p.hasFreedMove {
		attempts = candidatesMax
	}
	for blocked := 0; blocked < min(attempts, q.regions.Len()); {
		id := q.first()
		r := round.Snapshot.Region(id)
		if r == nil {
			p.backlog.remove(id) // it was merged
			continue
		}
		p.Inspect(round, r)
		switch {
		case p.backlog.entries[id].queue != q:
		case !p.hasSlot(round, q):
			return
		case !p.startCheckerOperator(round, r):
			q.rotate()
			blocked++
		}
	}
}

// hasSlot reports whether the total limit and the source store allow an operator for a region of q.
func (p *Planner) hasSlot(round *Round, q *queue) bool {
	in := p.input(round)
	in.priority = q.priority
	return in.hasFreeMove() && (q.source == 0 || in.hasSlot(q.source, groupMoves))
}

// startCheckerOperator starts the operator that r needs, and reports whether that was possible.
func (p *Planner) startCheckerOperator(round *Round, r *core.RegionInfo) bool {
	o := round.Schedulers.Check(p.input(round), r)
	if o == nil || !round.Start(o) {
		return false
	}
	p.backlog.remove(r.ID())
	return true
}
