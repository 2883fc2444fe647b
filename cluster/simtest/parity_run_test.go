package simtest

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster"
	clustersim "ordeal/cluster/sim"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/nemesis"
	"ordeal/world"
	"ordeal/world/sim"
)

// parityRun is one run of a scenario.
type parityRun struct {
	t       *testing.T
	row     parityScenario
	w       *sim.World
	c       *clustersim.Sim
	watch   *state.Observer
	clients []*parityClient
	// stop ends the clients and faults of a round. busy counts the procs that are still running.
	stop bool
	busy int
}

// start starts a proc that the round waits for.
func (r *parityRun) start(node world.NodeID, name string, f func(world.Proc)) {
	r.busy++
	r.w.Go(node, name, func(p world.Proc) {
		defer func() { r.busy-- }()
		f(p)
	})
}

// await runs the simulation until all procs have finished.
func (r *parityRun) await(what string) {
	require.True(r.t, r.w.RunWhile(func() bool { return r.busy > 0 }, r.w.Now().Add(parityTimeout)),
		"%s: %d procs did not finish within %v", what, r.busy, parityTimeout)
}

// do runs f to completion.
func (r *parityRun) do(name string, f func(world.Proc)) {
	r.start(cluster.SetupNode, name, f)
	r.await(name)
}

// round runs five seconds of load and faults, heals the cluster, optionally crashes all stores, and
// checks that no data is missing.
func (r *parityRun) round() {
	r.stop = false
	if r.row.unreliable {
		net := sim.ReliableNet()
		net.Loss = parityLoss
		r.w.SetNet(net)
	}
	for _, c := range r.clients {
		r.start(cluster.FirstClient+world.NodeID(c.id), fmt.Sprintf("c%d", c.id), func(p world.Proc) { c.work(p, r) })
	}
	if r.row.partitions {
		r.start(cluster.NemesisNode, "partitions", r.partition)
	}
	if r.row.confChange {
		r.start(cluster.NemesisNode, "conf changes", r.changePeers)
	}
	r.w.Run(r.w.Now().Add(parityRound))
	r.stop = true
	r.w.SetNet(sim.ReliableNet())
	r.await("the round")
	if r.row.crash {
		r.crashAll()
	}
	for _, c := range r.clients {
		r.start(cluster.FirstClient+world.NodeID(c.id), fmt.Sprintf("c%d", c.id),
			func(p world.Proc) { c.readBack(p, r) })
	}
	r.await("the final read")
	r.checkLogs()
	require.Zero(r.t, r.watch.Invariants.Count(), "%v", r.watch.Invariants.Violations())
}

// partition repeatedly splits the stores into two random groups. Clients and PD reach both.
func (r *parityRun) partition(p world.Proc) {
	const lastMin, lastSpread = 500 * time.Millisecond, 200 * time.Millisecond
	for !r.stop {
		// Bit i selects the side of the i-th store. The masks that would leave a side empty are
		// excluded.
		mask := 1 + p.Rand().Uint64N(1<<parityStores-2)
		cut := nemesis.Partition{
			First: nemesis.Stores(mask), Second: nemesis.Selector{Kind: nemesis.SelectRest},
			PD: nemesis.SideBoth, Clients: nemesis.SideBoth,
		}
		_, err := nemesis.Apply(p, r.c, cut)
		require.NoError(r.t, err)
		r.pause(p, lastMin+time.Duration(p.Rand().Int64N(int64(lastSpread))))
		r.c.HealNetwork()
	}
}

// pause sleeps, but not past the end of the round.
func (r *parityRun) pause(p world.Proc, d time.Duration) {
	for end := p.Now().Add(d); !r.stop && p.Now() < end; {
		p.Sleep(min(end.Sub(p.Now()), parityTick))
	}
}

// changePeers repeatedly picks a random region and store, and adds a peer there or removes the
// existing one unless it is the last.
func (r *parityRun) changePeers(p world.Proc) {
	const pauseMax = 200 * time.Millisecond
	for !r.stop {
		regions := r.c.Regions()
		stores := r.c.Stores()
		region := regions[p.Rand().IntN(len(regions))]
		store := stores[p.Rand().IntN(len(stores))]
		holds := false
		for _, peer := range region.Peers {
			holds = holds || peer.Store == store
		}
		// Requests may fail or time out during partitions and message loss.
		switch {
		case !holds:
			_ = r.c.AddPeer(p, region.ID, store)
		case len(region.Peers) > 1:
			_ = r.c.RemovePeer(p, region.ID, store)
		}
		p.Sleep(time.Duration(p.Rand().Int64N(int64(pauseMax))))
	}
}

// crashAll crashes all stores at once, which loses their unsynced writes, and restarts them.
func (r *parityRun) crashAll() {
	for _, s := range r.c.Stores() {
		_, err := r.c.Crash(s)
		require.NoError(r.t, err)
	}
	for _, s := range r.c.Stores() {
		require.NoError(r.t, r.c.Restart(s))
	}
}

// checkLogs checks that no log is much longer than its bound.
func (r *parityRun) checkLogs() {
	if r.row.maxLog == 0 {
		return
	}
	for _, l := range r.c.Peers(nil) {
		require.LessOrEqual(r.t, l.Applied-l.Truncated, 2*r.row.maxLog, "the log of region %d on s%d is too long",
			l.Region.GetId(), l.Store)
	}
}

// verify checks the final state of the cluster and the clients' history.
func (r *parityRun) verify() {
	if r.row.split {
		require.NotEmpty(r.t, r.c.Regions()[0].End, "the first region was never split")
	}
	require.True(r.t, r.w.RunWhile(func() bool { return !r.isQuiescent() }, r.w.Now().Add(parityTimeout)),
		"replicas have different applied indexes %v after the last round: %+v", parityTimeout, r.c.Replicas())
	r.watch.Invariants.CheckHashes(r.c.Replicas())
	require.Zero(r.t, r.watch.Invariants.Count(), "%v", r.watch.Invariants.Violations())
	var recs []*checker.Recorder
	for _, c := range r.clients {
		recs = append(recs, c.rec)
	}
	result := checker.Check(checker.Merge(recs...), checker.Options{})
	require.Equal(r.t, checker.OK, result.Verdict, "%v", result.Reasons)
}

// isQuiescent reports whether all members of each region have the same applied index.
func (r *parityRun) isQuiescent() bool {
	type place struct {
		region uint64
		store  world.NodeID
	}
	applied := map[place]uint64{}
	for _, l := range r.c.Peers(nil) {
		applied[place{l.Region.GetId(), l.Store}] = l.Applied
	}
	for _, region := range r.c.Regions() {
		for _, peer := range region.Peers {
			at := applied[place{region.ID, peer.Store}]
			if at == 0 || at != applied[place{region.ID, region.Peers[0].Store}] {
				return false
			}
		}
	}
	return true
}

func (r *parityRun) operations() int {
	n := 0
	for _, c := range r.clients {
		n += c.rec.Len()
	}
	return n
}
