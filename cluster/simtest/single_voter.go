package simtest

import (
	"context"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/world"
)

var (
	checkLeaderRemoval = phaseCheck("a leader can't be removed",
		"A leader that is to be removed transfers leadership first.")
	checkSingleVoter = phaseCheck("a region that had a single voter does not recover",
		"A region that was left with one voter gets its replicas back.")
)

// PD gives regions their replicas back so soon that other faults hardly ever meet one with a single
// voter. So at the end, when nothing else happens, some runs remove the leader of a region, and then all replicas but
// one, which loses power while clients read.

const (
	// aloneEvery: one run of so many does.
	aloneEvery = 2
	// aloneTries is how often a region is shrunk: PD works against it.
	aloneTries = 3
	// aloneLearns is how long the last voter has to learn for good that it is alone. Then its disk is slow by aloneSlow,
	// so that clients come between its election and its first entry.
	aloneLearns, aloneSlow = 50 * time.Millisecond, 50 * time.Millisecond
	// aloneSent is how long the removal has to get to the voter that is to go.
	aloneSent = 10 * time.Millisecond
)

// reduceToOneVoter does that to one region.
func (r *run) reduceToOneVoter() {
	regions := r.cluster.Regions()
	if r.cfg.Regions > manyRegions || r.cfg.draws()%aloneEvery == 0 || len(regions) == 0 ||
		slices.ContainsFunc(r.cluster.Damages(), func(d nemesis.Damage) bool { return !d.Repaired }) {
		return
	}
	g := regions[r.cfg.draws()%uint64(len(regions))]
	if len(g.Peers) < 2 || g.Leader == 0 || !r.removeLeader(g) {
		return
	}
	forget := r.crashRemovingLeader(g.ID)
	on := r.shrink(g.ID)
	forget()
	if on != 0 {
		r.countChecks(checkSingleVoter, 1)
		r.readWhileAlone(g, on)
	}
	limit := settleMax + r.snapshotsTake()
	if why := r.cluster.WaitQuiescent(limit); why != "" {
		r.violate(checkSingleVoter, "the cluster is not at rest %v after region %d had a single voter: %s", limit, g.ID, why)
	}
}

// removeLeader removes the leader of a region, which has to hand over first, and says whether it is gone.
func (r *run) removeLeader(g nemesis.Region) (gone bool) {
	i := slices.IndexFunc(g.Peers, func(m nemesis.Peer) bool { return m.Store == g.Leader })
	var err error
	r.do("members", harness.RecoverMax+drainMax, func(p world.Proc) {
		for end := p.Now().Add(harness.RecoverMax); !gone && p.Now() < end; p.Sleep(probePause) {
			err = r.cluster.RemovePeer(p, g.ID, g.Leader)
			now, ok := r.regionNow(g.ID)
			gone = !ok || !slices.ContainsFunc(now.Peers, func(m nemesis.Peer) bool { return m.ID == g.Peers[i].ID })
		}
	})
	r.countChecks(checkLeaderRemoval, 1)
	if !gone {
		r.violate(checkLeaderRemoval, "store %d leads region %d and can't be removed from it for %v: %v (%s)", g.Leader, g.ID, harness.RecoverMax,
			err, r.cluster.Describe(g.ID))
	}
	return gone
}

// regionNow is the region as it is now, if there is one.
func (r *run) regionNow(id uint64) (nemesis.Region, bool) {
	regions := r.cluster.Regions()
	i := slices.IndexFunc(regions, func(g nemesis.Region) bool { return g.ID == id })
	if i < 0 {
		return nemesis.Region{}, false
	}
	return regions[i], true
}

// crashRemovingLeader takes, in every other run that comes here, the power from a leader that has begun to remove the second
// of two voters and has not synced that. So the other one has the longer log: it must be elected, remove itself, and
// hand over. Or the leader loses power once that one has gone by its removal, and forgets that it was committed; then
// either may be elected. The caller ends the wait.
func (r *run) crashRemovingLeader(region uint64) (forget func()) {
	if r.cfg.draws()/aloneEvery%2 == 0 {
		return func() {}
	}
	leader := func(at nemesis.Match) world.NodeID { return at.Store }
	state := "second-voter-to-go"
	if r.cfg.draws()/aloneEvery%4 == 3 {
		state = "second-voter-leaves" // told by the one that goes
		leader = func(nemesis.Match) world.NodeID { g, _ := r.regionNow(region); return g.Leader }
	}
	stop, err := r.cluster.Await(nemesis.Condition{State: state}, region, func(p world.Proc, at nemesis.Match) {
		on := leader(at)
		p.Sleep(aloneSent)
		if on != 0 && r.cluster.Up(on) {
			r.powerCycle(on)
		}
	})
	if err != nil {
		r.Fail("wait until region %d loses the second of two voters: %v", region, err)
		return func() {}
	}
	for _, n := range r.cluster.Stores() {
		if err := r.cluster.InjectDiskFault(n, nemesis.DiskFault{Slow: aloneSlow}); err != nil {
			r.Fail("slow the disk of store %d: %v", n, err)
		}
	}
	return func() {
		stop()
		r.cluster.HealDisks()
	}
}

// shrink leaves a region with one voter, and returns its store, or 0 if that fails.
func (r *run) shrink(id uint64) (on world.NodeID) {
	for range aloneTries {
		at := slices.IndexFunc(r.cluster.Regions(), func(g nemesis.Region) bool { return g.ID == id })
		if at < 0 {
			return 0
		}
		r.do("members", pdLeaderMax, func(p world.Proc) {
			f := nemesis.ConfChange{Kind: nemesis.ShrinkRegion, Region: uint64(at)}
			_, _ = f.Apply(p, r.cluster) // what came of it shows below
		})
		now, _ := r.regionNow(id)
		voters := slices.DeleteFunc(now.Peers, func(m nemesis.Peer) bool { return m.Learner })
		if len(voters) == 1 && voters[0].Store == now.Leader {
			return now.Leader
		}
	}
	return 0
}

// readWhileAlone takes the power from a store for an instant, while clients read from a region that only it has.
func (r *run) readWhileAlone(g nemesis.Region, on world.NodeID) {
	r.advance(aloneLearns)
	if err := r.cluster.InjectDiskFault(on, nemesis.DiskFault{Slow: aloneSlow}); err != nil {
		r.Fail("slow the disk of store %d: %v", on, err)
		return
	}
	r.powerCycle(on)
	reading, end := 0, r.w.Now().Add(harness.RecoverMax)
	key := r.cluster.FirstKey(g)
	for _, from := range []kvclient.ReadFrom{kvclient.Leader, kvclient.AnyReplica} {
		reading++
		r.w.Go(cluster.ProbeNode, "reader", func(p world.Proc) {
			defer func() { reading-- }()
			kv := r.cluster.KV(p, from)
			for ; p.Now() < end; p.Sleep(time.Millisecond) {
				if _, err := kv.Get(context.Background(), key); err == nil {
					return
				}
			}
		})
	}
	r.Await(func() bool { return reading > 0 }, harness.RecoverMax+drainMax)
	r.cluster.HealDisks()
}
