package invariants

import (
	"slices"

	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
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
func watchVotes(ob *Observer) {
	ob.HardState.On(func(e event.HardState) {
		p := ob.peer(e.Store, e.Region)
		unchanged := e.Term == p.hard.term && e.Vote == p.hard.vote
		if ob.commits == nil || unchanged {
			return
		}
		made, _ := ob.commits(e.Store)
		vote := voteRecord{term: e.Term, vote: e.Vote, commit: made + nextCommit}
		p.votes = appendBounded(p.votes, vote, votesMax)
	})
	ob.Started.On(func(e event.Started) {
		if ob.commits != nil { // votes that were not durable are lost
			made, _ := ob.commits(e.Store)
			p := ob.peer(e.Store, e.Region.GetId())
			p.votes = slices.DeleteFunc(p.votes, func(b voteRecord) bool { return b.commit > made })
		}
	})
	ob.Elected.On(ob.checkVotes)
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
			supports := b.term > e.Term || (b.term == e.Term && b.vote == own)
			return supports && b.commit <= durable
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
