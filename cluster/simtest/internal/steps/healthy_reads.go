package steps

import (
	"context"
	"math/rand/v2"

	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// A client falls back to the leader if a follower refuses a read, and a leader asks a quorum if it has
// no lease. The result is the same, so no history shows that either shortcut never works.

// readsPerAttempt is the number of an attempt's reads from random replicas, and of those from the leader.
const readsPerAttempt = 10

// readCounts counts how the reads of one region were served.
type readCounts struct {
	region uint64
	leader world.NodeID
	// byFollower counts the reads on other stores, and byLease the turns in which the leader used its lease.
	byFollower, byLease int
}

// demandReads demands that a region serves reads from its followers, and under its leader's lease. Each
// attempt begins with a transfer, because a leader whose own transfer has failed no longer uses leases.
func (rq *requester) demandReads(sc state.Script, rng *rand.Rand) {
	var counts readCounts
	event.On(&sc.Observer.Stores.ReadExecuted, func(e event.ReadExecuted) {
		if e.Region == counts.region && e.Store != counts.leader {
			counts.byFollower++
		}
	})
	event.On(&sc.Observer.Stores.LeaseRead, func(e event.LeaseRead) {
		if e.Region.GetId() == counts.region {
			counts.byLease++
		}
	})

	for count := 1; count <= requestAttempts; count++ {
		index := rng.IntN(len(sc.Cluster.Regions()))
		transfer := nemesis.TransferLeader{Region: uint64(index), To: uint64(count)}
		if !rq.injector.CanInject(transfer) || !rq.makeAttempt(sc, transfer).TookEffect || sc.HasViolation() {
			return
		}
		regions := sc.Cluster.Regions()
		g := regions[index%len(regions)]
		counts = readCounts{region: g.ID, leader: g.Leader}
		sc.Note("reads a key of %s from all its replicas", phrase.Region(g.ID))
		readRepeatedly(sc, sc.Cluster.FirstKey(g))

		sc.CountChecks(checkRequestHasEffect, 1)
		problem := ""
		switch {
		case counts.byFollower == 0:
			problem = "no follower has served a read"
		case counts.byLease == 0 && sc.Cluster.UsesLeases(g.Leader):
			problem = "its new leader has served no read under its lease"
		default:
			return
		}
		if count == requestAttempts {
			sc.Violate(checkRequestHasEffect, "in %s, %s, in the last of %d attempts on a quiescent cluster",
				phrase.Region(g.ID), problem, count)
		}
	}
}

// readRepeatedly reads a key from random replicas, and then from the leader, whose first read acquires
// the lease.
func readRepeatedly(sc state.Script, key string) {
	sc.Do("reads", 2*state.DrainTimeout, func(p world.Proc) {
		end := p.Now().Add(state.DrainTimeout)
		for _, from := range []kvclient.ReadFrom{kvclient.AnyReplica, kvclient.Leader} {
			kv := sc.Cluster.KV(p, from)
			for i := 0; i < readsPerAttempt && p.Now() < end; i++ {
				_, _ = kv.Get(context.Background(), key) // a read that fails is not counted
			}
		}
	})
}
