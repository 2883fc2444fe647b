package invariants

import (
	"cmp"
	"fmt"

	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/world"
)

var checkHardState = newCheck("hard state regressed",
	"A peer's term, vote and commit index survive a crash and never regress.")

// hardState is the state that Raft must persist.
type hardState struct {
	// term is the latest term that the peer has seen.
	term uint64
	// vote is the ID of the peer for which it voted in that term, or 0.
	vote uint64
	// commit is the highest index that it knows to be committed.
	commit uint64
}

func (h hardState) String() string {
	return fmt.Sprintf("term %d, vote %d, commit %d", h.term, h.vote, h.commit)
}

func init() { register(watchHardStates) }

// watchHardStates checks the hard state in memory and the durable one separately. A crash may
// revert the former, but only as far as the latter.
func watchHardStates(ob *Observer) {
	event.On(&ob.HardState, func(e event.HardState) {
		next := hardState{term: e.Term, vote: e.Vote, commit: e.Commit}
		ob.checkHardStateOrder(e.Store, e.Region, "had", ob.peer(e.Store, e.Region).hard, next)
	})
	event.On(&ob.HardStateDurable, func(e event.HardStateDurable) {
		p := ob.peer(e.Store, e.Region)
		// A commit index of 0 leaves the durable one unchanged.
		next := hardState{term: e.Term, vote: e.Vote, commit: cmp.Or(e.Commit, p.durable.commit)}
		ob.checkHardStateOrder(e.Store, e.Region, "had persisted", p.durable, next)
		p.durable = next
	})
	event.On(&ob.Started, func(e event.Started) { // state that was not durable may be lost
		id := e.Region.GetId()
		loaded := hardState{term: e.Term, vote: e.Vote, commit: e.Commit}
		ob.checkHardStateOrder(e.Store, id, "restarted after persisting", ob.peer(e.Store, id).durable, loaded)
	})
}

// checkHardStateOrder checks that the hard state to is a valid successor of from. In a violation,
// had is the verb that links the store to the earlier state.
func (ob *Observer) checkHardStateOrder(store world.NodeID, region uint64, had string, from, to hardState) {
	if from != (hardState{}) {
		ob.countCheck(checkHardState)
	}
	var description string
	switch {
	case to.term < from.term:
		description = "the term regressed"
	case to.term == from.term && from.vote != 0 && to.vote != from.vote:
		description = "the vote changed within a term"
	case to.commit < from.commit:
		description = "the commit index regressed"
	default:
		return
	}
	ob.fail(checkHardState,
		untimedEvent("%s %s %s, for its peer of %s", phrase.Store(store), had, from, phrase.Region(region)),
		ob.eventNow("the peer now has %s: %s", to, description))
}
