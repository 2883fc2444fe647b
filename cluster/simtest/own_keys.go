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

// The transactional workload only appends to lists. An additional client therefore puts, deletes
// and reads its own keys during the faults and garbage collection.

var checkOldScans = phaseCheck("transactional scan returns the wrong keys",
	"A scan returns the keys of its range as they were when the transaction began, or an error.").countedAs(checkOwnKeys)

var checkOwnKeys = phaseCheck("transaction does not observe the last commit of a key",
	"A client that is the only writer of a key reads the value or deletion that it last committed.")

const (
	// ownKeys is the number of keys, and ownPauseMax the longest pause between operations.
	ownKeys, ownPauseMax = 8, 50 * time.Millisecond
	// ownReadsMax is the maximum number of keys per read.
	ownReadsMax = 3
	// ownScanEvery is the mean number of operations per scan, and ownScanMax is the maximum number
	// of pairs in a scan. A scan takes a new snapshot with probability 1/ownRenewOdds.
	ownScanEvery, ownScanMax, ownRenewOdds = 3, 16, 4
)

// ownValueBytes lists the value sizes. Long values are stored in separate records.
var ownValueBytes = []int{0, 0, 300, 2000}

// ownKey returns the i-th key in sort order. The keys come in pairs, and the last pair sorts after
// the workload's keys.
func ownKey(i int) string { return fmt.Sprintf("k%xf/own/%d", min(i/2*4+3, 15), i) }

func (r *run) useOwnKeys() {
	if !r.cluster.Transactional() {
		return
	}
	r.GoTracked(cluster.ProbeNode, "own keys", func(p world.Proc) {
		// The known map omits the keys whose last write failed. A later successful write makes such
		// a key known again, because it has waited for the failed write's lock.
		kv, rng, known := r.cluster.KV(p, kvclient.Leader), p.Rand(), map[string]workloads.Value{}
		var old oldSnapshot
		for n := 0; !r.Stopped(); n++ {
			p.Sleep(time.Duration(rng.Int64N(int64(ownPauseMax))))
			keys := xslices.Map(rng.Perm(ownKeys)[:1+rng.IntN(ownReadsMax)], ownKey)
			if !r.verifyOwnReads(kv.(workloads.Transactions), keys, known) {
				return
			}
			if n%ownScanEvery == 0 && !r.verifyOldScan(p, &old, known) {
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

// verifyOwnReads reads keys in one transaction and reports whether the results match the known
// values.
func (r *run) verifyOwnReads(kv workloads.Transactions, keys []string, known map[string]workloads.Value) bool {
	seen, err := kv.Transact(context.Background(), keys, nil)
	for i := 0; err == nil && i < len(keys); i++ {
		r.countChecks(checkOwnKeys, 1)
		if want, ok := known[keys[i]]; ok && seen[i] != want {
			r.violate(checkOwnKeys, "key %q, one of %d: committed %.20q (found: %v), and read %.20q (found: %v)", keys[i], len(keys),
				want.Value, want.Found, seen[i].Value, seen[i].Found)
			return false
		}
	}
	return true
}

// oldSnapshot is a transaction that began earlier, with the values that were known at its start.
type oldSnapshot struct {
	txn   *kvclient.Txn
	known map[string]workloads.Value
}

// verifyOldScan scans the range between two of the client's keys in an old snapshot, and reports
// whether the result is correct. Garbage collection may abort the transaction but must not change
// its results.
func (r *run) verifyOldScan(p world.Proc, old *oldSnapshot, known map[string]workloads.Value) bool {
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
	if want, ok := old.known[start]; outside >= 0 {
		r.violate(checkOldScans, "a scan of [%q, %q) returned %q", start, end, pairs[outside].GetKey())
	} else if ok && got != want {
		r.violate(checkOldScans, "key %q had %.20q (found: %v) when the transaction began, and its scan saw %.20q (found: %v)", start,
			want.Value, want.Found, got.Value, got.Found)
	}
	return !r.hasViolation()
}
