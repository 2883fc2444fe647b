package checks

import (
	"fmt"
	"math/rand/v2"

	"ordeal/cluster"
	"ordeal/cluster/internal/workloadkv"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// The workload reads its keys so often that a reader resolves almost every abandoned lock. Where no
// client reads, a writer or garbage collection meets such locks instead, and in any order. The
// invariants check the outcomes of these transactions.

const (
	// Each of unreadClients clients visits unreadGroups groups of unreadGroupKeys keys, and never
	// returns to a group. A single client would spend most of a run waiting for an unavailable
	// region.
	unreadClients   = 4
	unreadGroups    = 4
	unreadGroupKeys = 6
	// unreadTxnsMax bounds the transactions in one group.
	unreadTxnsMax = 32
	// A range deletion follows a transaction with probability 1/unreadDeletionOdds.
	unreadDeletionOdds = 4
)

// AbandonLocks runs transactions that often leave locks behind, at most until the faults end. Each
// meets the locks of its predecessors. The last locks in each group of keys remain for garbage
// collection.
func (tx *Transactions) AbandonLocks(step *harness.StepRun) {
	step.Record(state.NewAction(state.NoVariant, 0, phrase.Format("leaves locks on keys that no client reads")))
	for client := range unreadClients {
		rng := step.Rand(client)
		tx.Handle.Go(cluster.ProbeNode, "abandoned locks", func(p world.Proc) {
			cl := tx.Cluster.InterruptibleClient(p)
			kv := workloadkv.NewTxnKV(cl, rng, true /* mayCrash */, nil /* onStats */)
			kv.Fragile = true
			for group := range unreadGroups {
				tx.writeUnread(cl, kv, rng, unreadKeys(rng, client*unreadGroups+group))
			}
		})
	}
}

// writeUnread runs transactions that each write up to half of the keys, and may lock any of them.
// In between, it deletes ranges that contain one of the keys.
func (tx *Transactions) writeUnread(cl *kvclient.Client, kv *workloadkv.TxnKV, rng *rand.Rand, keys [][]byte) {
	for left := xrand.Between(rng, 1, unreadTxnsMax); left > 0 && !tx.Handle.FaultsEnded(); left-- {
		written := rng.Perm(len(keys))[:xrand.Between(rng, 1, len(keys)/2)]
		// Any outcome is valid, as long as all keys share it.
		_ = kv.Write(keys, xslices.Map(written, func(i int) *kvrpcpb.Mutation {
			return &kvrpcpb.Mutation{Op: kvrpcpb.Op_Put, Key: keys[i], Value: fmt.Append(nil, left)}
		}))
		if xrand.OneIn(rng, unreadDeletionOdds) {
			key := keys[xrand.Pick(rng, written...)]
			_, _, _ = cl.Txn().DeleteRange(key, Successor(key))
		}
	}
}

// unreadKeys returns the keys of a group. They lie at two random places among those of the
// workload.
func unreadKeys(rng *rand.Rand, group int) (keys [][]byte) {
	buckets := []int{rng.IntN(256), rng.IntN(256)}
	for n := range unreadGroupKeys {
		keys = append(keys, fmt.Appendf(nil, "k%02x/unread/%d/%d", xrand.Pick(rng, buckets...), group, n))
	}
	return keys
}
