package invariants

import (
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
)

var checkSecondVoter = newCheck("second voter destroyed too early",
	"One of two voters is destroyed only once its removal is durable on the other.")

func init() { register(watchSecondVoters) }

// watchSecondVoters checks each destruction of a peer. It needs [Observer.WatchDisks].
func watchSecondVoters(ob *Observer) { event.On(&ob.PeerDestroyed, ob.checkSecondVoterRemoval) }

// checkSecondVoterRemoval checks that when one of two voters is destroyed, the remaining voter has
// durably applied the removal. Otherwise, after a crash, the remaining voter would wait forever for
// the destroyed peer's vote.
func (ob *Observer) checkSecondVoterRemoval(e event.PeerDestroyed) {
	r := ob.region(e.Region)
	n := len(r.members.keys)
	if !ob.watchesDisks() || n < 2 || r.merge.target != 0 {
		return
	}
	ob.countCheck(checkSecondVoter)
	if !removesSecondVoter(e.Peer, r.members.values[n-2], r.members.values[n-1]) {
		return
	}
	removal := r.members.lastKey()
	for _, other := range r.peers {
		remains := other.store != e.Store && !other.state.destroyed
		if !remains || other.state.epoch.ConfVer < removal {
			continue
		}
		if ob.hasLostDisk(other.store) || ob.replicaOnDisk(other.store, e.Region).durable.epoch.ConfVer >= removal {
			return
		}
	}
	ob.fail(checkSecondVoter,
		untimedEvent("one of the two voters of %s was removed, and the other had not synced the removal",
			phrase.Region(e.Region)),
		ob.eventNow("%s destroyed the removed voter, whose vote may still be needed after a crash",
			phrase.Store(e.Store)))
}

// removesSecondVoter reports whether a change removed the peer and thereby reduced two voters to
// one.
func removesSecondVoter(peerID uint64, before, after []RegionPeer) bool {
	isPeer := func(p RegionPeer) bool { return p.ID == peerID }
	i := slices.IndexFunc(before, isPeer)
	removedVoter := i >= 0 && before[i].Votes && !slices.ContainsFunc(after, isPeer)
	return removedVoter && countVoters(before) == 2 && countVoters(after) == 1
}
