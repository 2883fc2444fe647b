package simtest

import (
	"math"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/apimodel"
	"ordeal/internal/event"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// lateCommitAge is the age of a late transaction, as a difference of timestamps: 150 ms.
const lateCommitAge = 150 << 18

// startLateCommits sends a late commit to each leader whose term or range has just begun. The workload's
// clients are then in backoff, and their first read would repair a maximum timestamp that is too low.
func (r *run) startLateCommits() {
	var due []peerKey
	r.observer.stores.TxnRead.On(func(e event.TxnRead) { r.lastRead = max(r.lastRead, mvcc.ReadTimestamp(e.Request)) })
	r.observer.stores.Elected.On(func(e event.Elected) { due = append(due, peerKey{e.Store, e.Region}) })
	r.observer.stores.MergeCommitted.On(func(e event.MergeCommitted) { due = append(due, peerKey{e.Store, e.Region.GetId()}) })
	r.GoTracked(cluster.ProbeNode, "late-commit", func(p world.Proc) {
		for ; !r.Stopped(); p.Sleep(time.Millisecond) {
			for ; len(due) > 0; due = due[1:] {
				if g, _ := r.findRegion(due[0].region); g.Leader == due[0].store {
					r.commitLate(p, g)
				}
			}
		}
	})
}

// commitLate sends the one-phase commit of an old transaction to a region's leader. The transaction
// writes nothing, and any response is allowed. An invariant checks the timestamp that the leader chooses.
func (r *run) commitLate(p world.Proc, g nemesis.Region) {
	ctx := contextOf(g, 0, 0)
	if ctx.Peer.Id == 0 || r.lastRead <= lateCommitAge {
		return
	}
	key := []byte(r.cluster.FirstKey(g) + apimodel.Marker)
	_, _ = kvclient.ProcCaller(p).CallStore(world.Addr{Node: g.Leader}, &kvrpcpb.PrewriteRequest{
		Context: ctx, Mutations: []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_CheckNotExists, Key: key}}, PrimaryLock: key,
		StartVersion: r.lastRead - lateCommitAge, TryOnePc: true, MaxCommitTs: math.MaxUint64,
	}, time.Millisecond)
}
