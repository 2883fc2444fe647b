package simtest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ordeal/cluster"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
)

// The lists of the workload of transactions only grow. So one more client puts, deletes and reads keys of its own, under
// the faults and while garbage is collected.

var checkOldScans = phaseCheck("a scan of a transaction returns the wrong keys",
	"A scan returns the keys of its range as they were when the transaction began, or an error.").countedAs(checkOwnKeys)

var checkOwnKeys = phaseCheck("a transaction does not see the last commit of its key",
	"A client that is the only one to use a key reads what it has committed last, be it a value or a deletion.")

const (
	// ownKeys is how many there are, ownPauseMax the longest pause between two operations.
	ownKeys, ownPauseMax = 8, 50 * time.Millisecond
	// ownReadsMax is how many are read together at most.
	ownReadsMax = 3
	// One operation of ownScanEvery is a scan of at most ownScanMax pairs. One of ownRenewOdds of these takes a new snapshot.
	ownScanEvery, ownScanMax, ownRenewOdds = 3, 16, 4
)

// ownValueBytes are the sizes of values: long ones are kept in records of their own.
var ownValueBytes = []int{0, 0, 300, 2000}

// ownKey is the i-th in order. They are in pairs, the last of which is behind the keys of the workload.
func ownKey(i int) string { return fmt.Sprintf("k%xf/own/%d", min(i/2*4+3, 15), i) }

func (r *run) useOwnKeys() {
	if !r.cluster.TakesTransactions() {
		return
	}
	r.Busy(cluster.ProbeNode, "own keys", func(p world.Proc) {
		// known lacks the keys whose last write failed. A later write that succeeds has waited for its lock.
		kv, rng, known := r.cluster.KV(p, kvclient.Leader), p.Rand(), map[string]workloads.Value{}
		var old oldSnapshot
		for n := 0; !r.Stopped(); n++ {
			p.Sleep(time.Duration(rng.Int64N(int64(ownPauseMax))))
			keys := xslices.Map(rng.Perm(ownKeys)[:1+rng.IntN(ownReadsMax)], ownKey)
			if !r.readsOwn(kv.(workloads.Transactions), keys, known) {
				return
			}
			if n%ownScanEvery == 0 && !r.scansOld(p, &old, known) {
				return
			}
			var next workloads.Value
			var err error
			if key := keys[0]; known[key].Found && rng.IntN(4) > 0 {
				err = kv.Delete(context.Background(), key)
			} else {
				next = workloads.Some(fmt.Sprint(n) + strings.Repeat(" ", ownValueBytes[rng.IntN(len(ownValueBytes))]))
				err = kv.Put(context.Background(), key, next.Value)
			}
			if known[keys[0]] = next; err != nil {
				delete(known, keys[0])
			}
		}
	})
}

// readsOwn reads keys in one transaction, and says whether nothing was wrong.
func (r *run) readsOwn(kv workloads.Transactions, keys []string, known map[string]workloads.Value) bool {
	seen, err := kv.Transact(context.Background(), keys, nil)
	for i := 0; err == nil && i < len(keys); i++ {
		r.countChecks(checkOwnKeys, 1)
		if want, sure := known[keys[i]]; sure && seen[i] != want {
			r.violate(checkOwnKeys, "key %q, one of %d: committed %.20q (found: %v), and read %.20q (found: %v)", keys[i], len(keys),
				want.Value, want.Found, seen[i].Value, seen[i].Found)
			return false
		}
	}
	return true
}

// oldSnapshot is a transaction that has begun some time ago, with what was known then.
type oldSnapshot struct {
	txn   *kvclient.Txn
	known map[string]workloads.Value
}

// scansOld scans from one own key up to another in an old snapshot, and says whether nothing was wrong. Garbage collection
// may have ended the transaction, but must not change what it sees.
func (r *run) scansOld(p world.Proc, old *oldSnapshot, known map[string]workloads.Value) bool {
	var err error
	if old.txn == nil || p.Rand().IntN(ownRenewOdds) == 0 {
		old.known = maps.Clone(known)
		if old.txn, err = r.cluster.Client(p).Begin(kvclient.TxnOptions{}); err != nil {
			old.txn = nil
			return true
		}
	}
	i := p.Rand().IntN(ownKeys)
	start, end := ownKey(i), ownKey(i+1)
	pairs, err := old.txn.Scan([]byte(start), []byte(end), ownScanMax)
	if err != nil {
		return true
	}
	var got workloads.Value
	if len(pairs) > 0 && string(pairs[0].GetKey()) == start {
		got = workloads.Some(string(pairs[0].GetValue()))
	}
	outside := slices.IndexFunc(pairs, func(pair *kvrpcpb.KvPair) bool { return string(pair.GetKey()) < start || string(pair.GetKey()) >= end })
	if want, sure := old.known[start]; outside >= 0 {
		r.violate(checkOldScans, "a scan of [%q, %q) returned %q", start, end, pairs[outside].GetKey())
	} else if sure && got != want {
		r.violate(checkOldScans, "key %q had %.20q (found: %v) when the transaction began, and its scan saw %.20q (found: %v)", start,
			want.Value, want.Found, got.Value, got.Found)
	}
	return !r.violated()
}
