package simtest

import (
	"math"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/internal/apimodel"
	"ordeal/harness"
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// With a one-phase commit, the region's leader chooses the commit timestamp. It must choose one
// above every timestamp at which the key has been read, or a reader would have missed a write that
// precedes its snapshot. A leader that has just been elected, or whose region has just grown, has
// not seen the reads that other leaders served. A late commit, which is the commit of a transaction
// that started before those reads, shows whether the leader accounts for them.

// lateCommitAge is the age of a late transaction, as a difference of timestamps: 150 ms.
// A timestamp holds milliseconds above 18 bits of logical counter.
const lateCommitAge = 150 << 18

// lateCommitSlot is the length of the intervals whose late commits share the number of an action.
// Unlike a count of the commits, such a number does not depend on earlier elections.
const lateCommitSlot = 50 * ms

// startLateCommits sends a late commit to each leader whose term or range has just begun. The
// workload's clients are then in backoff, and their first read would repair a maximum timestamp
// that is too low.
func (tx *transactions) startLateCommits(step *harness.StepRun) {
	// due queues the leaders that have not received their late commit yet.
	var due []peerKey
	tx.observer.stores.TxnRead.On(func(e event.TxnRead) {
		tx.lastRead = max(tx.lastRead, mvcc.ReadTimestamp(e.Request))
	})
	tx.observer.stores.Elected.On(func(e event.Elected) {
		due = append(due, peerKey{store: e.Store, region: e.Region})
	})
	tx.observer.stores.MergeCommitted.On(func(e event.MergeCommitted) {
		due = append(due, peerKey{store: e.Store, region: e.Region.GetId()})
	})

	tx.handle.Go(cluster.ProbeNode, "late-commit", func(p world.Proc) {
		began := p.Now()
		for !tx.handle.Stopped() {
			// The queue may grow while a commit is being sent.
			for len(due) > 0 {
				leader := due[0]
				due = due[1:]
				number := 1 + int(p.Now().Sub(began)/lateCommitSlot)
				if g, _ := tx.findRegion(leader.region); g.Leader == leader.store && step.Performs(number) {
					tx.commitLate(p, step, number, g)
				}
			}
			p.Sleep(time.Millisecond)
		}
	})
}

// commitLate sends the one-phase commit of an old transaction to a region's leader. The transaction
// writes nothing, and any response is allowed. An invariant checks the timestamp that the leader
// chooses.
func (tx *transactions) commitLate(p world.Proc, step *harness.StepRun, number int, g nemesis.Region) {
	ctx := contextOf(g, 0, 0)
	if ctx.Peer.Id == 0 || tx.lastRead <= lateCommitAge {
		return
	}
	key := []byte(tx.cluster.FirstKey(g) + apimodel.Marker)
	req := &kvrpcpb.PrewriteRequest{
		Context:      ctx,
		Mutations:    []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_CheckNotExists, Key: key}},
		PrimaryLock:  key,
		StartVersion: tx.lastRead - lateCommitAge,
		TryOnePc:     true,
		MaxCommitTs:  math.MaxUint64,
	}
	step.Record(newAction(noFamily, number, phrase.Format(
		"sends %s, the new leader of %s, the one-phase commit of an old transaction that checks the key %q",
		phrase.Store(g.Leader), phrase.Region(g.ID), phrase.Key(key))))
	_, _ = kvclient.ProcCaller(p).CallStore(world.Addr{Node: g.Leader}, req, time.Millisecond)
}
