package steps

import (
	"bytes"
	"math"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/apimodel"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/phrase"
	"ordeal/nemesis/target"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// With a one-phase commit, the region's leader chooses the commit timestamp. It must choose one
// above every timestamp at which the key has been read, or a reader would have missed a write that
// precedes its snapshot. A leader that has just been elected, or whose region has just grown, has
// not seen the reads that other leaders served. A late commit, which is the commit of a transaction
// that started before those reads, shows whether the leader accounts for them.

// lateCommitAge is the age of a late transaction, as a difference of timestamps.
const lateCommitAge = 150 * timestampsPerMilli

// lateCommitSlot is the length of the intervals whose late commits share the number of an action.
// Unlike a count of the commits, such a number does not depend on earlier elections.
const lateCommitSlot = 50 * time.Millisecond

// lateCommitRetriesMax bounds the repetitions of a late commit whose leader has no timestamp yet.
const lateCommitRetriesMax = 200

// startLateCommits sends a late commit to each leader whose term or range has just begun. The
// workload's clients are then in backoff, and their first read would repair a maximum timestamp
// that is too low.
//
// In the later runs of a night, it continues during the steps under load, and repeats a commit until the leader
// has its timestamp, which may be an outdated one.
func startLateCommits(tx *checks.Transactions, step *harness.StepRun) {
	// due queues the leaders that have not received their late commit yet.
	var due []state.PeerKey
	event.On(&tx.Observer.Stores.TxnRead, func(e event.TxnRead) {
		if !e.Unverified { // its timestamp may be far ahead of PD
			tx.LastRead = max(tx.LastRead, mvcc.ReadTimestamp(e.Request))
		}
	})
	event.On(&tx.Observer.Stores.Elected, func(e event.Elected) {
		due = append(due, state.PeerKey{Store: e.Store, Region: e.Region})
	})
	event.On(&tx.Observer.Stores.MergeCommitted, func(e event.MergeCommitted) {
		due = append(due, state.PeerKey{Store: e.Store, Region: e.Region.GetId()})
	})

	hasEnded := tx.Handle.FaultsEnded
	if tx.Config.IsLater() {
		hasEnded = tx.Handle.ClientsStopping
		retries := map[state.PeerKey]int{}
		event.On(&tx.Observer.Stores.Elected, func(e event.Elected) {
			delete(retries, state.PeerKey{Store: e.Store, Region: e.Region})
		})
		event.On(&tx.Observer.Stores.RequestFailed, func(e event.RequestFailed) {
			prewrite := e.Request.GetTxn().GetPrewrite()
			leader := state.PeerKey{Store: e.Store, Region: prewrite.GetContext().GetRegionId()}
			isLateCommit := bytes.HasSuffix(prewrite.GetPrimaryLock(), []byte(apimodel.Marker))
			if isLateCommit && e.Error.GetMaxTimestampNotSynced() != nil && retries[leader] < lateCommitRetriesMax {
				retries[leader]++
				due = append(due, leader)
			}
		})
	}

	tx.Handle.Go(cluster.ProbeNode, "late-commit", func(p world.Proc) {
		began := p.Now()
		for !hasEnded() {
			// The queue may grow while a commit is being sent.
			for len(due) > 0 {
				leader := due[0]
				due = due[1:]
				number := 1 + int(p.Now().Sub(began)/lateCommitSlot)
				if g := tx.FindRegion(leader.Region); g.Leader == leader.Store && step.Performs(number) {
					commitLate(tx, p, step, number, g)
				}
			}
			p.Sleep(time.Millisecond)
		}
	})
}

// commitLate sends the one-phase commit of an old transaction to a region's leader. The transaction
// writes nothing, and any response is allowed. An invariant checks the timestamp that the leader
// chooses.
func commitLate(tx *checks.Transactions, p world.Proc, step *harness.StepRun, number int, g target.Region) {
	ctx := checks.ContextOf(g, 0, 0)
	if ctx.Peer.Id == 0 || tx.LastRead <= lateCommitAge {
		return
	}
	key := []byte(tx.Cluster.FirstKey(g) + apimodel.Marker)
	req := &kvrpcpb.PrewriteRequest{
		Context:      ctx,
		Mutations:    []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_CheckNotExists, Key: key}},
		PrimaryLock:  key,
		StartVersion: tx.LastRead - lateCommitAge,
		TryOnePc:     true,
		MaxCommitTs:  math.MaxUint64,
	}
	if tx.Config.IsLater() {
		req.MaxCommitTs = 0 // a leader without a timestamp must then refuse, instead of falling back to two phases
	}
	step.Record(state.NewAction(state.NoVariant, number, phrase.Format(
		"sends %s, the new leader of %s, the one-phase commit of an old transaction that checks the key %q",
		phrase.Store(g.Leader), phrase.Region(g.ID), phrase.Key(key))))
	_, _ = kvclient.ProcCaller(p).CallStore(world.Addr{Node: g.Leader}, req, time.Millisecond)
}
