package checks

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// The transactions of the workload are short, and delete nothing. A backup or a long transaction
// instead reads at a timestamp that many writes, deletions and newer reads have followed.

var checkRepeatable = state.NewCheck("old snapshot changes",
	"A scan at a timestamp has the same result each time, until the safe point makes it fail.")

const (
	// The client writes snapshotKeys keys in [snapshotStart, snapshotEnd), which no other client
	// uses.
	snapshotKeys               = 8
	snapshotStart, snapshotEnd = "z/snapshots/", "z/snapshots0"
	// snapshotPauseMax bounds the pause between two of its rounds.
	snapshotPauseMax = 300 * time.Millisecond
)

// snapshot is the result of a scan of those keys.
type snapshot struct {
	ts    uint64
	pairs []string
}

// RepeatOldScans writes and deletes some keys until the faults end. After each transaction, it
// scans them at a new timestamp, and then repeats one of its earlier scans. Faults may make any of
// that fail.
func (tx *Transactions) RepeatOldScans(step *harness.StepRun) {
	rng := step.Rand(0)
	step.Record(state.NewAction(state.NoVariant, 0, phrase.Format("writes keys, and repeats earlier scans of them")))
	tx.Handle.Go(cluster.ProbeNode, "old snapshots", func(p world.Proc) {
		cl := tx.Cluster.Client(p)
		var seen []snapshot
		for round := 0; !tx.Handle.FaultsEnded(); round++ {
			p.Sleep(xrand.Between(rng, 0, snapshotPauseMax))
			current, err := writeAndScan(cl, rng, round)
			if err != nil {
				continue
			}
			seen = append(seen, current)
			old := xrand.Pick(rng, seen...)
			again, err := scanSnapshot(cl, old.ts)
			if err != nil {
				continue
			}
			tx.CountChecks(checkRepeatable, 1)
			if !slices.Equal(old.pairs, again.pairs) {
				tx.Violate(checkRepeatable, "a scan from %q at timestamp %d returned %q, and later %q",
					phrase.Key(snapshotStart), old.ts, old.pairs, again.pairs)
				return
			}
		}
	})
}

// writeAndScan puts one random key and deletes another, and then scans all at a new timestamp.
func writeAndScan(cl *kvclient.Client, rng *rand.Rand, round int) (snapshot, error) {
	t, err := cl.Begin(kvclient.TxnOptions{LockTTL: garbageLockTTL})
	if err != nil {
		return snapshot{}, err
	}
	keys := xslices.Map(rng.Perm(snapshotKeys), func(n int) []byte { return fmt.Append(nil, snapshotStart, n) })
	// Whatever the outcome is, it must not change after a scan.
	_ = t.Commit([]*kvrpcpb.Mutation{
		{Op: kvrpcpb.Op_Put, Key: keys[0], Value: fmt.Append(nil, round)},
		{Op: kvrpcpb.Op_Del, Key: keys[1]},
	})
	now, err := cl.Timestamp()
	if err != nil {
		return snapshot{}, err
	}
	return scanSnapshot(cl, now)
}

// scanSnapshot scans the client's keys at a timestamp.
func scanSnapshot(cl *kvclient.Client, ts uint64) (snapshot, error) {
	pairs, _, err := cl.Txn().At(ts).Scan([]byte(snapshotStart), []byte(snapshotEnd), snapshotKeys)
	format := func(p *kvrpcpb.KvPair) string { return fmt.Sprintf("%s=%s", p.GetKey(), p.GetValue()) }
	return snapshot{ts: ts, pairs: xslices.Map(pairs, format)}, err
}
