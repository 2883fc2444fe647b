package steps

import (
	"sync/atomic" //tidy:sync a real system reports its states in parallel
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/world"
)

// A long search fills the table of cells within minutes. Paired rounds use the time after that. A second
// fault interrupts the recovery from the first, and changes more often take the course that is otherwise
// rare, such as the rollback of a merge. Such a step also has more rounds, so that each begins with more of
// the history that earlier ones have left in the cluster.

const (
	pairedRounds = 2 * simulatedRounds
	// In one of pairedRollbackOdds cases, the interrupted merge is one that will be rolled back.
	pairedRollbackOdds = 2
	// In one of pairedDelayOdds cases, the second fault delays messages instead of making a node absent.
	pairedDelayOdds = 3
	// secondStates is the number of states that the second fault waits for, since a recovery has only some.
	secondStates = 4
	// secondFaultElections bounds the length of the second absence, in election times.
	secondFaultElections = 2
)

var pairedOdds = roundOdds{secondVictim: 4, partial: 3, crash: 4}

// armSecondFault prepares the second fault of a paired round, until disarm is called.
func (r *interruption) armSecondFault(cells tour) (disarm func()) {
	disarm = func() {}
	if !r.Paired {
		return disarm
	}
	r.act(pairAction, "aims for a second fault during the recovery", func() {
		if xrand.OneIn(r.Rand, pairedDelayOdds) {
			r.delayNews()
		} else {
			disarm = r.interruptRecovery(cells)
		}
	})
	return disarm
}

// delayNews makes the victim hear from PD, or from all stores, late until the round ends.
func (r *interruption) delayNews() {
	from := xrand.Pick(r.Rand, pdLeaderSelector, fault.EveryStore)
	delay := xrand.Between(r.Rand, time.Millisecond, r.Election/2).Truncate(time.Millisecond)
	r.Do(catalog.SlowLinks{From: from, Nodes: fault.Store(r.Victim), By: delay})
}

// interruptRecovery makes the victim, the leader or PD briefly absent when the region reaches the first of
// some random states.
func (r *interruption) interruptRecovery(cells tour) (disarm func()) {
	role, store := xrand.Pick(r.Rand, leaderRole, targetRole, pdRole), r.Victim
	if leader := r.region().Leader; role == leaderRole && leader != 0 {
		store = leader
	}
	faults := xslices.Filter(xrand.Pick(r.Rand, cells.absences...).faults(role, store, r.Election), r.CanInject)
	if len(faults) == 0 {
		return func() {}
	}
	second := xrand.Pick(r.Rand, faults...)
	length := xrand.Between(r.Rand, 0, secondFaultElections*r.Election)

	action := r.Action
	var hasBegun atomic.Bool
	strike := func(p world.Proc) {
		if hasBegun.Swap(true) {
			return
		}
		r.requests.Add(1) // the round waits for the end of the fault
		defer r.requests.Add(-1)
		injection := r.Inject(p, action, second)
		p.Sleep(length)
		injection.Heal(p)
	}
	var cancels []func()
	for range secondStates {
		cancels = append(cancels, r.watch(xrand.Pick(r.Rand, cells.states...), strike))
	}
	return func() {
		hasBegun.Store(true)
		for _, cancel := range cancels {
			cancel()
		}
	}
}
