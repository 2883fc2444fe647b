package invariants

import (
	"slices"

	"ordeal/internal/event"
	"ordeal/internal/xslices"
	"ordeal/world/phrase"
)

var checkElected = newCheck("leader's votes not durable on a majority",
	"A voter persists its vote before sending it to the candidate.")

// voteRecord is a change of a peer's term or vote.
type voteRecord struct {
	// term is the peer's term.
	term uint64
	// vote is the ID of the peer for which it voted, or 0.
	vote uint64
	// commit is the number of the engine commit that writes the change to disk.
	commit uint64
}

// votesMax is the number of recent votes that are remembered per peer.
const votesMax = 16

// watchVotes tracks which votes would survive a crash, and checks them at each election. It needs
// [Observer.WatchDisks].
func watchVotes(v *Observer) {
	v.HardState.On(func(e event.HardState) {
		p := v.peer(e.Store, e.Region)
		if v.commits == nil || e.Term == p.hard.term && e.Vote == p.hard.vote {
			return
		}
		made, _ := v.commits(e.Store)
		p.votes = appendBounded(p.votes, voteRecord{term: e.Term, vote: e.Vote, commit: made + 1}, votesMax)
	})
	v.Started.On(func(e event.Started) {
		if v.commits != nil { // votes that were not durable are lost
			made, _ := v.commits(e.Store)
			p := v.peer(e.Store, e.Region.GetId())
			p.votes = slices.DeleteFunc(p.votes, func(b voteRecord) bool { return b.commit > made })
		}
	})
	v.Elected.On(v.checkVotes)
}

// checkVotes checks that the votes for a new leader are durable on a majority. A voter that loses
// its vote in a crash could elect a second leader in the same term. A voter that has persisted a
// later term cannot do so, and its vote therefore counts as durable. The vote of a store that has
// lost its disk also counts as durable.
func (ob *Observer) checkVotes(e event.Elected) {
	r := ob.region(e.Region)
	var own uint64 // the leader's peer ID, known from its vote for itself
	for _, b := range ob.peer(e.Store, e.Region).votes {
		if b.term == e.Term {
			own = b.vote
		}
	}
	if ob.commits == nil || len(r.members.keys) == 0 || own == 0 {
		return
	}
	ob.countCheck(checkElected)
	have := xslices.Count(r.peers, func(p storePeer) bool {
		made, durable := ob.commits(p.store)
		voted := func(b voteRecord) bool {
			return b.commit <= durable && (b.term > e.Term || b.term == e.Term && b.vote == own)
		}
		lostDisk := made == 0 || p.state.log.durableIndex == lostDiskLog.durableIndex
		return lostDisk || slices.ContainsFunc(p.state.votes, voted)
	})
	if have < r.majority() {
		ob.fail(checkElected,
			untimedEvent("voters of %s granted their votes to %s in term %d",
				phrase.Region(e.Region), phrase.Store(e.Store), e.Term),
			ob.eventNow("the store became leader with only %d of these votes synced, so a crash could allow "+
				"a second leader", have))
	}
}
