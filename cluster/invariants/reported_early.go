package invariants

import (
	"slices"

	"ordeal/checker"
	"ordeal/internal/event"
	"ordeal/world"
)

// PD and other stores act on what a store reports of its regions: peers are destroyed for it. So a store must not
// report it before it is durable, which the simulated disks tell without a crash.

var checkReportedEarly = property("region reported before it was durable",
	"What a store tells others of its regions is on its disk before.")

// onDisk is a region's epoch and the commit that brings it to the store's disk.
type onDisk struct {
	epoch  checker.Epoch
	commit uint64
}

// writtenMax is how many of its latest changes a peer is remembered for.
const writtenMax = 16

func watchReportedEarly(v *Observer) {
	v.RegionChanged.On(func(e event.RegionChanged) {
		p, epoch := v.peer(e.Store, e.Region.GetId()), epochOf(e.Region)
		if v.commits == nil || epoch == p.epoch || !known(e.Region) {
			return
		}
		made, _ := v.commits(e.Store)
		if p.written = append(p.written, onDisk{epoch: epoch, commit: made + 1}); len(p.written) > writtenMax {
			p.written = slices.Delete(p.written, 0, 1)
		}
	})
	v.RegionReported.On(func(e event.RegionReported) {
		p, epoch := v.peers[peerKey{e.Store, e.Region.GetId()}], epochOf(e.Region)
		v.countCheck(checkReportedEarly)
		if v.commits != nil && p != nil && !v.keeps(e.Store, p, func(has checker.Epoch) bool { return has == epoch }) {
			v.fail(checkReportedEarly,
				earlier("region %d reached the epoch (%s) on store %d, which had not synced it", e.Region.GetId(), epoch, e.Store),
				v.eventNow("PD got a heartbeat with that epoch, which a crash can still undo"))
		}
	})
	v.PeerDestroyed.On(func(e event.PeerDestroyed) { v.checkSecond(e.Store, e.Region, e.Peer) })
}

// keeps says whether a crash of the store now could not take from it that its peer's region has had this epoch. A
// machine that was taken away has no disk any more, and no crash; what it had said may still come.
func (v *Observer) keeps(store world.NodeID, p *peerState, had func(checker.Epoch) bool) bool {
	made, durable := v.commits(store)
	i := slices.IndexFunc(p.written, func(w onDisk) bool { return had(w.epoch) })
	return i < 0 || p.written[i].commit <= durable || made == 0
}

// checkSecond checks, when a peer is destroyed that was the second of two voters, that the first one knows for good
// that it is alone. If it forgot, it would need the other one's vote, for ever.
func (v *Observer) checkSecond(store world.NodeID, region, peerID uint64) {
	r := v.region(region)
	n := len(r.members.at)
	if v.commits == nil || n < 2 || r.merge.into != 0 || !secondVoter(peerID, r.members.value[n-2],
		r.members.value[n-1]) {
		return
	}
	alone := func(e checker.Epoch) bool { return e.ConfVer >= r.members.at[n-1] }
	for _, o := range r.peers {
		if o.store != store && !o.truth.gone && alone(o.truth.epoch) && v.keeps(o.store, o.truth, alone) {
			return
		}
	}
	v.fail(checkReportedEarly,
		earlier("one of the two voters of region %d was removed, and the other had not synced that", region),
		v.eventNow("store %d destroyed the other voter, whose vote may still be needed after a crash", store))
}

// secondVoter says whether a peer was one of two voters before a change, and is not in the region after it, which has
// one.
func secondVoter(peerID uint64, before, after []RegionPeer) bool {
	is := func(p RegionPeer) bool { return p.ID == peerID }
	i := slices.IndexFunc(before, is)
	return i >= 0 && before[i].Votes && voters(before) == 2 && voters(after) == 1 && !slices.ContainsFunc(after, is)
}

// voters counts the peers that vote.
func voters(peers []RegionPeer) int {
	n := 0
	for _, p := range peers {
		if p.Votes {
			n++
		}
	}
	return n
}
