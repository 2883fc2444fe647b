package invariants

import (
	"slices"

	"ordeal/checker"
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// PD and other stores act on a store's region reports, for example by destroying peers. A store
// must therefore not report a state before that state is durable. The simulated disks expose which
// commits are durable, so the check needs no crash.

var checkReportedEarly = newCheck("region reported before it was durable",
	"A store persists a region's state before reporting it to other nodes.")

// epochWrite is a region epoch and the engine commit that writes it to disk.
type epochWrite struct {
	epoch checker.Epoch
	// commit is durable once the disk's count of durable commits has reached it.
	commit uint64
}

// writtenMax is the number of recent region changes that are remembered per peer.
const writtenMax = 16

// watchReportedEarly records which engine commit writes each new epoch, and checks that this commit
// is durable when PD receives the epoch.
func watchReportedEarly(ob *Observer) {
	ob.RegionChanged.On(func(e event.RegionChanged) {
		p := ob.peer(e.Store, e.Region.GetId())
		epoch := epochOf(e.Region)
		if ob.commits == nil || epoch == p.epoch || !isInitialized(e.Region) {
			return
		}
		made, _ := ob.commits(e.Store)
		write := epochWrite{epoch: epoch, commit: made + nextCommit}
		p.epochWrites = appendBounded(p.epochWrites, write, writtenMax)
	})
	ob.RegionReported.On(func(e event.RegionReported) {
		p := ob.peers[peerKey{store: e.Store, region: e.Region.GetId()}]
		epoch := epochOf(e.Region)
		ob.countCheck(checkReportedEarly)
		isReported := func(reported checker.Epoch) bool { return reported == epoch }
		if ob.commits != nil && p != nil && !ob.isDurable(e.Store, p, isReported) {
			ob.fail(checkReportedEarly,
				untimedEvent("%s reached epoch (%s) on %s, which had not synced it",
					phrase.Region(e.Region.GetId()), epoch, phrase.Store(e.Store)),
				ob.eventNow("PD received a heartbeat with that epoch, which a crash can still undo"))
		}
	})
	ob.PeerDestroyed.On(func(e event.PeerDestroyed) { ob.checkSecondVoterRemoval(e.Store, e.Region, e.Peer) })
}

// isDurable finds the peer's first epoch for which matches is true, and reports whether that epoch
// would survive if the store crashed now. An epoch without a recorded write counts as durable.
func (ob *Observer) isDurable(store world.NodeID, p *peerState, matches func(checker.Epoch) bool) bool {
	made, durable := ob.commits(store)
	// A destroyed machine has no disk and cannot crash again, but its messages may still arrive.
	destroyed := made == 0
	i := slices.IndexFunc(p.epochWrites, func(w epochWrite) bool { return matches(w.epoch) })
	return i < 0 || p.epochWrites[i].commit <= durable || destroyed
}

// checkSecondVoterRemoval checks that when one of two voters is destroyed, the remaining voter has
// durably applied the removal. Otherwise, after a crash, the remaining voter would wait forever for
// the destroyed peer's vote.
func (ob *Observer) checkSecondVoterRemoval(store world.NodeID, region, peerID uint64) {
	r := ob.region(region)
	n := len(r.members.keys)
	if ob.commits == nil || n < 2 || r.merge.target != 0 {
		return
	}
	if !removesSecondVoter(peerID, r.members.values[n-2], r.members.values[n-1]) {
		return
	}
	hasRemoval := func(e checker.Epoch) bool { return e.ConfVer >= r.members.lastKey() }
	for _, other := range r.peers {
		remains := other.store != store && !other.state.destroyed
		if remains && hasRemoval(other.state.epoch) && ob.isDurable(other.store, other.state, hasRemoval) {
			return
		}
	}
	ob.fail(checkReportedEarly,
		untimedEvent("one of the two voters of %s was removed, and the other had not synced the removal",
			phrase.Region(region)),
		ob.eventNow("%s destroyed the removed voter, whose vote may still be needed after a crash",
			phrase.Store(store)))
}

// removesSecondVoter reports whether a change removed the peer and thereby reduced two voters to
// one.
func removesSecondVoter(peerID uint64, before, after []RegionPeer) bool {
	isPeer := func(p RegionPeer) bool { return p.ID == peerID }
	i := slices.IndexFunc(before, isPeer)
	removedVoter := i >= 0 && before[i].Votes && !slices.ContainsFunc(after, isPeer)
	return removedVoter && countVoters(before) == 2 && countVoters(after) == 1
}

// countVoters returns the number of voters among peers.
func countVoters(peers []RegionPeer) int {
	return xslices.Count(peers, func(p RegionPeer) bool { return p.Votes })
}
