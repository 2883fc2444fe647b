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

// A region with one voter takes shortcuts: the voter elects itself, and commits entries and
// confirms reads without any message. This phase reaches that state on purpose, through the removal
// of a leader and the change from two voters to one, which has no quorum to spare.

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
func (o *outages) reduceToOneVoter() {
	regions := o.cluster.Regions()
	if len(regions) == 0 {
		return
	}
	g := regions[o.cfg.randSeed()%uint64(len(regions))]
	if len(g.Peers) < 2 || g.Leader == 0 || !o.removeLeader(g) {
		return
	}
	stop := o.crashRemovingLeader(g.ID)
	on := o.removeVoters(g.ID)
	stop()
	if on != 0 {
		o.countChecks(checkSingleVoter, 1)
		o.readFromSingleVoter(g, on)
	}
	o.settle(checkSingleVoter, "after %s had a single voter", phrase.Region(g.ID))
}

// removeLeader removes the leader of a region, and reports whether that succeeded.
func (o *outages) removeLeader(g nemesis.Region) bool {
	leader := g.Peers[slices.IndexFunc(g.Peers, func(m nemesis.Peer) bool { return m.Store == g.Leader })]
	o.countChecks(checkLeaderRemoval, 1)
	err := o.retry("members", harness.RecoveryTimeout, func(p world.Proc) error {
		err := o.cluster.RemovePeer(p, g.ID, g.Leader)
		// The membership decides, because a removal that returns an error may still have taken
		// effect.
		now, _ := o.findRegion(g.ID)
		if slices.ContainsFunc(now.Peers, func(m nemesis.Peer) bool { return m.ID == leader.ID }) {
			return fmt.Errorf("%v (%s)", err, o.cluster.Describe(g.ID))
		}
		return nil
	})
	if err != nil {
		o.violate(checkLeaderRemoval, "%s, the leader of %s, could not be removed within %v: %v",
			phrase.Store(g.Leader), phrase.Region(g.ID), harness.RecoveryTimeout, err)
	}
	return err == nil
}

// crashRemovingLeader arranges, in half of the runs, that the leader loses power while it removes
// the second of two voters. There are two cases:
//   - The leader has not synced the removal. The other voter then has the longer log, so it must be
//     elected, remove itself and transfer leadership.
//   - The other voter has already left. The leader then forgets that the removal was committed, and
//     either peer can be elected.
func (o *outages) crashRemovingLeader(id uint64) (stop func()) {
	const begun, done = "second-voter-removing", "second-voter-removed"
	// The phase runs only for odd seeds, so the lowest bit cannot take part in the choice.
	state := []string{"", begun, "", done}[o.cfg.randSeed()/2%4]
	if state == "" {
		return func() {}
	}
	cancel := o.onState(state, id, func(p world.Proc, at nemesis.Match) {
		leader := at.Store
		if state == done { // reported by the departing voter
			g, _ := o.findRegion(id)
			leader = g.Leader
		}
		p.Sleep(10 * ms) // the removal reaches the other voter
		if leader != 0 && o.cluster.Up(leader) {
			o.powerCycle(leader)
		}
	})
	heal := o.breakDisks(slowSync, o.cluster.Stores()...)
	return func() {
		cancel()
		heal()
	}
}

// removeVoters reduces a region to one voter and returns its store, or 0 if PD has prevented that.
func (o *outages) removeVoters(id uint64) world.NodeID {
	for range 3 {
		_, at := o.findRegion(id)
		if at < 0 {
			return 0
		}
		o.do("members", pdLeaderTimeout, func(p world.Proc) {
			shrink := nemesis.ConfChange{Kind: nemesis.ShrinkRegion, Region: uint64(at)}
			_, _ = nemesis.Apply(p, o.cluster, shrink) // checked below
		})
		now, _ := o.findRegion(id)
		voters := slices.DeleteFunc(now.Peers, func(m nemesis.Peer) bool { return m.Learner })
		if len(voters) == 1 && voters[0].Store == now.Leader {
			return now.Leader
		}
	}
	return 0
}

// readFromSingleVoter power-cycles the store with the only voter of a region, while clients read
// from it.
func (o *outages) readFromSingleVoter(g nemesis.Region, on world.NodeID) {
	o.advance(50 * ms) // the voter persists its configuration
	heal := o.breakDisks(slowSync, on)
	o.powerCycle(on)
	end := o.w.Now().Add(harness.RecoveryTimeout)
	key := o.cluster.FirstKey(g)
	from := []kvclient.ReadFrom{kvclient.Leader, kvclient.AnyReplica}
	wait := o.spawn(cluster.ProbeNode, "reader", len(from), func(p world.Proc, i int) {
		for kv := o.cluster.KV(p, from[i]); p.Now() < end; p.Sleep(time.Millisecond) {
			if _, err := kv.Get(context.Background(), key); err == nil {
				return
			}
		}
	})
	wait(harness.RecoveryTimeout + drainTimeout)
	heal()
}
