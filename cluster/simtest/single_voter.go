package simtest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/world"
	"ordeal/world/phrase"
)

var (
	checkLeaderRemoval = phaseCheck("leader cannot be removed",
		"A leader that is being removed transfers leadership first.")
	checkSingleVoter = phaseCheck("single-voter region does not recover",
		"A region that was reduced to one voter regains its replicas.")
)

// slowSync delays syncs enough for requests to arrive between an election and the first entry.
var slowSync = nemesis.DiskFault{Slow: 50 * ms}

// reduceToOneVoter removes the leader of a region and then all voters but one, and crashes that
// voter while clients read. Random faults rarely hit a single voter, because PD adds replicas
// quickly.
func (r *run) reduceToOneVoter() {
	regions := r.cluster.Regions()
	if len(regions) == 0 {
		return
	}
	g := regions[r.cfg.randSeed()%uint64(len(regions))]
	if len(g.Peers) < 2 || g.Leader == 0 || !r.removeLeader(g) {
		return
	}
	stop := r.crashRemovingLeader(g.ID)
	on := r.removeVoters(g.ID)
	if stop(); on != 0 {
		r.countChecks(checkSingleVoter, 1)
		r.readFromSingleVoter(g, on)
	}
	r.settle(checkSingleVoter, "after %s had a single voter", phrase.Region(g.ID))
}

// removeLeader removes the leader of a region, and reports whether that succeeded.
func (r *run) removeLeader(g nemesis.Region) bool {
	leader := g.Peers[slices.IndexFunc(g.Peers, func(m nemesis.Peer) bool { return m.Store == g.Leader })]
	r.countChecks(checkLeaderRemoval, 1)
	err := r.retry("members", harness.RecoveryTimeout, func(p world.Proc) error {
		err := r.cluster.RemovePeer(p, g.ID, g.Leader)
		if now, _ := r.findRegion(g.ID); slices.ContainsFunc(now.Peers, func(m nemesis.Peer) bool { return m.ID == leader.ID }) {
			return fmt.Errorf("%v (%s)", err, r.cluster.Describe(g.ID))
		}
		return nil
	})
	if err != nil {
		r.violate(checkLeaderRemoval, "%s, the leader of %s, could not be removed within %v: %v",
			phrase.Store(g.Leader), phrase.Region(g.ID), harness.RecoveryTimeout, err)
	}
	return err == nil
}

// findRegion returns the current state of a region and its index, or the zero region and -1.
func (r *run) findRegion(id uint64) (nemesis.Region, int) {
	for i, g := range r.cluster.Regions() {
		if g.ID == id {
			return g, i
		}
	}
	return nemesis.Region{}, -1
}

// crashRemovingLeader arranges, in half of the runs, that the leader loses power while it removes
// the second of two voters. There are two cases:
//   - The leader has not synced the removal. The other voter then has the longer log, so it must be
//     elected, remove itself and transfer leadership.
//   - The other voter has already left. The leader then forgets that the removal was committed, and
//     either peer can be elected.
func (r *run) crashRemovingLeader(id uint64) (stop func()) {
	const begun, done = "second-voter-removing", "second-voter-removed"
	state := []string{"", begun, "", done}[r.cfg.randSeed()/2%4]
	if state == "" {
		return func() {}
	}
	cancel := r.onState(state, id, func(p world.Proc, at nemesis.Match) {
		leader := at.Store
		if state == done { // reported by the departing voter
			g, _ := r.findRegion(id)
			leader = g.Leader
		}
		p.Sleep(10 * ms) // the removal reaches the other voter
		if leader != 0 && r.cluster.Up(leader) {
			r.powerCycle(leader)
		}
	})
	heal := r.breakDisks(slowSync, r.cluster.Stores()...)
	return func() { cancel(); heal() }
}

// removeVoters reduces a region to one voter and returns its store, or 0 if PD has prevented that.
func (r *run) removeVoters(id uint64) world.NodeID {
	for range 3 {
		_, at := r.findRegion(id)
		if at < 0 {
			return 0
		}
		r.do("members", pdLeaderTimeout, func(p world.Proc) {
			_, _ = nemesis.Apply(p, r.cluster, nemesis.ConfChange{Kind: nemesis.ShrinkRegion, Region: uint64(at)}) // checked below
		})
		now, _ := r.findRegion(id)
		voters := slices.DeleteFunc(now.Peers, func(m nemesis.Peer) bool { return m.Learner })
		if len(voters) == 1 && voters[0].Store == now.Leader {
			return now.Leader
		}
	}
	return 0
}

// readFromSingleVoter power-cycles the store with the only voter of a region, while clients read from
// it.
func (r *run) readFromSingleVoter(g nemesis.Region, on world.NodeID) {
	r.advance(50 * ms) // the voter persists its configuration
	heal := r.breakDisks(slowSync, on)
	r.powerCycle(on)
	end, key := r.w.Now().Add(harness.RecoveryTimeout), r.cluster.FirstKey(g)
	from := []kvclient.ReadFrom{kvclient.Leader, kvclient.AnyReplica}
	wait := r.spawn(cluster.ProbeNode, "reader", len(from), func(p world.Proc, i int) {
		for kv := r.cluster.KV(p, from[i]); p.Now() < end; p.Sleep(time.Millisecond) {
			if _, err := kv.Get(context.Background(), key); err == nil {
				return
			}
		}
	})
	wait(harness.RecoveryTimeout + drainTimeout)
	heal()
}
