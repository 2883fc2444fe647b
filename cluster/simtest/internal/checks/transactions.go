package checks

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/internal/apimodel"
	clustersim "ordeal/cluster/internal/sim"
	"ordeal/cluster/internal/workloadkv"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// Transactions runs the background work that only a transactional cluster has: garbage collection
// and the expiry of locks.
type Transactions struct {
	state.Script
	// clients supplies the deadlines of the garbage collector's calls.
	clients *Clients
	// LastRead is the highest timestamp of a transactional read. It stays 0 unless the plan has the
	// step late-commits.
	LastRead uint64
}

var checkTimestampsAdvance = state.NewCheck("PD's timestamps stall",
	"Timestamps track the clock, so that locks expire.")

const (
	// TxnInterruptionGap is the typical time between two interruptions of clients. It is short because
	// transactions have many more steps than raw operations.
	TxnInterruptionGap = 150 * time.Millisecond
	// LockTTLMax exceeds the lock TTL of every client.
	LockTTLMax = 5 * time.Second
	// TimestampStallMax is how long PD's timestamps may stall. Each leader change can add several
	// seconds.
	TimestampStallMax = 120 * time.Second
)

// AwaitLocks waits for the locks of crashed clients to expire. Lock expiry is based on PD's
// timestamps. Each new PD leader starts above all timestamps that its predecessor may have
// allocated, so its timestamps stay ahead of the clock until the clock catches up.
func (tx *Transactions) AwaitLocks() {
	passed := time.Duration(0)
	tx.Do("locks", TimestampStallMax, func(p world.Proc) {
		cl := tx.Cluster.Client(p)
		var first uint64
		end := p.Now().Add(TimestampStallMax)
		for passed <= LockTTLMax && p.Now() < end {
			now, err := cl.Timestamp()
			if err == nil {
				first = cmp.Or(first, now)
				passed = kvclient.Elapsed(first, now)
			}
			p.Sleep(state.ProbePause)
		}
	})
	tx.CountChecks(checkTimestampsAdvance, 1)
	if passed <= LockTTLMax {
		tx.Violate(checkTimestampsAdvance, "PD's timestamps advanced by only %v in %v", passed, TimestampStallMax)
	}
}

const (
	// garbageKeys is the number of keys that are written concurrently with garbage collection.
	garbageKeys = 48
	// Their writer crashes before a call with probability 1/garbageCrashEvery. No client reads
	// these keys, so most of its locks remain until a collection resolves them.
	garbageCrashEvery = 6
	// garbageLockTTL is the TTL of that writer's locks.
	garbageLockTTL = 200 * time.Millisecond
	// garbageValueMax bounds the size of its values, in bytes.
	garbageValueMax = 400
	// A new client takes over before a pass with probability 1/newCollectorOdds, as after an election in PD.
	newCollectorOdds = 8
)

// collector returns a client for garbage collection, which has the habits of those of the workload.
// It abandons its pass once stop returns true, since a pass in tiny parts may take minutes.
func (tx *Transactions) collector(p world.Proc, opts kvclient.Options, stop func() bool) *kvclient.Client {
	deadline := tx.clients.HabitsOf(p).Deadline
	habits := clustersim.Habits{
		Deadline: func(asked time.Duration) (time.Duration, bool) {
			if stop() {
				return deadlineMin, true
			}
			return deadline(asked)
		},
	}
	return tx.Cluster.ClientWith(kvclient.ProcCaller(p), opts, habits)
}

// CollectGarbage runs garbage collection during the workload, as PD's leader does in a real
// cluster. The workload only appends to hot keys, so a transaction races each pass to write and
// delete keys that may have been idle since before the safe point. Faults may make either fail. The
// transactions are the actions with odd numbers, and the passes those with even numbers.
func (tx *Transactions) CollectGarbage(step *harness.StepRun) {
	bucket := step.Rand(0).IntN(256)
	tx.callBelowSafePoints(bucket)
	tx.Handle.Go(cluster.ProbeNode, "garbage", func(p world.Proc) {
		took := time.Millisecond // the duration of the last pass
		var collector *kvclient.Client
		for pass := 2; !tx.Handle.FaultsEnded(); pass += 2 {
			if step.Performs(pass - 1) {
				tx.startGarbageWriter(step, pass-1, bucket, min(took, time.Second))
			}
			if step.Performs(pass) {
				began := p.Now()
				end := step.Record(state.NewAction(state.NoVariant, pass, phrase.Format("collects garbage in all regions")))
				seeded := state.SeededProc{Proc: p, Rng: step.Rand(pass)}
				if collector == nil || xrand.OneIn(seeded.Rng, newCollectorOdds) {
					collector = tx.collector(seeded, tx.Knobs.Client, tx.Handle.FaultsEnded)
				}
				end(state.ResultOf(collector.CollectExpired()))
				took = p.Now().Sub(began)
			}

			// A slow pass is followed by a longer pause.
			backoff := min(3*took, time.Second)
			p.Sleep(max(tx.Knobs.GCInterval, backoff))
		}
	})
}

// startGarbageWriter starts the transaction with the given number at a random time within delayMax.
func (tx *Transactions) startGarbageWriter(step *harness.StepRun, number, bucket int, delayMax time.Duration) {
	rng := step.Rand(number)
	writes := garbageWrites(rng, bucket)
	mutations := xslices.Map(writes, func(m *kvrpcpb.Mutation) phrase.Text {
		return phrase.Format("%v %q", m.GetOp(), phrase.Key(m.GetKey()))
	})
	what := phrase.Format("commits a transaction: %s", phrase.Join(mutations, ", "))
	tx.Handle.Go(cluster.ProbeNode, "garbage writer", func(p world.Proc) {
		p.Sleep(time.Duration(rng.Float64() * float64(delayMax)))
		end := step.Record(state.NewAction(state.NoVariant, number, what))
		// Any outcome leaves garbage or nothing.
		end(state.ResultOf(tx.commitGarbage(p, rng, writes)))
	})
}

// commitGarbage attempts to commit the writes with a random protocol, as a client that often
// crashes.
func (tx *Transactions) commitGarbage(p world.Proc, rng *rand.Rand, writes []*kvrpcpb.Mutation) error {
	opts := kvclient.TxnOptions{
		LockTTL:  garbageLockTTL,
		Protocol: kvclient.Protocol(rng.IntN(int(kvclient.TwoPhase) + 1)),
		Crash:    func() bool { return rng.IntN(garbageCrashEvery) == 0 },
	}
	t, err := tx.Cluster.InterruptibleClient(p).Begin(opts)
	if err != nil {
		return err
	}
	return t.Commit(writes)
}

// garbageWrites returns mutations for two or an eighth of the garbage keys. A third of them are
// puts, and the others deletions. bucket, from 0 to 255, places the keys among those of the workload.
func garbageWrites(rng *rand.Rand, bucket int) (writes []*kvrpcpb.Mutation) {
	numbers := rng.Perm(garbageKeys)[:garbageKeys/8]
	if rng.IntN(2) == 0 {
		// Neighbors share a region even after many splits, so they can commit in one phase.
		numbers = []int{numbers[0], (numbers[0] + 1) % garbageKeys}
	}
	for _, n := range numbers {
		m := &kvrpcpb.Mutation{Op: kvrpcpb.Op_Del, Key: fmt.Appendf(nil, "k%02x/garbage/%d", bucket, n)}
		if rng.IntN(3) == 0 {
			m.Op = kvrpcpb.Op_Put
			m.Value = make([]byte, 1+rng.IntN(garbageValueMax))
		}
		writes = append(writes, m)
	}
	return writes
}

// FinishGarbage collects all garbage before the final reads, and checks that none remains.
// The first pass advances the safe point, the second resolves any lock that raced the
// first, and the third removes the resulting records.
func (tx *Transactions) FinishGarbage() {
	const limit = 3 * harness.RecoveryTimeout // for three passes
	tx.Do("garbage", limit+state.DrainTimeout, func(p world.Proc) {
		end := p.Now().Add(limit)
		// The workload's timeout may leave no time to repeat a call, and even healthy links lose
		// some.
		patient := tx.Knobs.Client
		patient.OpTimeout = harness.RecoveryTimeout
		cl := tx.collector(p, patient, func() bool { return p.Now() >= end })
		firstErr := cl.CollectGarbage(time.Millisecond)
		points, pointsErr := cl.SafePoints(nil, nil)
		secondErr := cl.CollectGarbage(time.Millisecond)
		thirdErr := cl.CollectGarbage(time.Millisecond)
		// A pass that failed may leave garbage, so the check needs all of them to succeed.
		if err := cmp.Or(firstErr, pointsErr, secondErr, thirdErr); err != nil {
			tx.CutShort("a pass has failed: %v", err)
			return
		}
		tx.Observer.Invariants.CheckCollected(points.GetGcSafePoint())
	})
}

var checkReadBack = state.NewCheck("latest read misses a committed write",
	"A read at the maximum timestamp sees a committed write, even if its key is still locked.")

// CheckReadBack implements workloadkv.TxnKV.OnReadBack.
func (tx *Transactions) CheckReadBack(key []byte, missed bool) {
	tx.CountChecks(checkReadBack, 1)
	if missed {
		tx.Violate(checkReadBack, "a read of %q at the maximum timestamp has missed a committed write",
			phrase.Key(key))
	}
}

// The workload reads its keys so often that a reader resolves almost every abandoned lock. Where no client
// reads, a writer or garbage collection meets such locks instead, and in any order. The invariants check
// the outcomes of these transactions.

const (
	// Each of unreadClients clients visits unreadGroups groups of unreadGroupKeys keys, and never returns
	// to a group. A single client would spend most of a run waiting for an unavailable region.
	unreadClients   = 4
	unreadGroups    = 4
	unreadGroupKeys = 6
	// unreadTxnsMax bounds the transactions in one group.
	unreadTxnsMax = 32
	// A range deletion follows a transaction with probability 1/unreadDeletionOdds.
	unreadDeletionOdds = 4
)

// AbandonLocks runs transactions that often leave locks behind, at most until the faults end. Each meets
// the locks of its predecessors. The last locks in each group of keys remain for garbage collection.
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

// writeUnread runs transactions that each write up to half of the keys, and may lock any of them. In
// between, it deletes ranges that contain one of the keys.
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

// unreadKeys returns the keys of a group. They lie at two random places among those of the workload.
func unreadKeys(rng *rand.Rand, group int) (keys [][]byte) {
	buckets := []int{rng.IntN(256), rng.IntN(256)}
	for n := range unreadGroupKeys {
		keys = append(keys, fmt.Appendf(nil, "k%02x/unread/%d/%d", xrand.Pick(rng, buckets...), group, n))
	}
	return keys
}

// The transactions of the workload are short, and delete nothing. A backup or a long transaction instead reads
// at a timestamp that many writes, deletions and newer reads have followed.

var checkRepeatable = state.NewCheck("old snapshot changes",
	"A scan at a timestamp has the same result each time, until the safe point makes it fail.")

const (
	// The client writes snapshotKeys keys in [snapshotStart, snapshotEnd), which no other client uses.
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

// RepeatOldScans writes and deletes some keys until the faults end. After each transaction, it scans them at
// a new timestamp, and then repeats one of its earlier scans. Faults may make any of that fail.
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

// Few transactions last until garbage collection overtakes them. A prober therefore makes the calls
// of such a transaction.

var checkBelowSafePoint = state.NewCheck("call served below the safe point",
	"A transaction that started before the safe point can neither read nor lock, and gets no guessed outcome.")

// expiredCallPause is the time between two calls of the prober.
const expiredCallPause = 150 * time.Millisecond

// expiredCalls returns the calls that a store must refuse if ts is below its safe point and key has
// never been written.
func expiredCalls(ctx *kvrpcpb.Context, key []byte, ts uint64) []wire.Call {
	keys := [][]byte{key}
	put := []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_Put, Key: key}}
	lock := []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: key}}
	return []wire.Call{
		&kvrpcpb.GetRequest{Context: ctx, Key: key, Version: ts},
		&kvrpcpb.BatchGetRequest{Context: ctx, Keys: keys, Version: ts},
		&kvrpcpb.ScanRequest{Context: ctx, StartKey: key, EndKey: Successor(key), Limit: 1, Version: ts},
		&kvrpcpb.PrewriteRequest{Context: ctx, Mutations: put, PrimaryLock: key, StartVersion: ts},
		&kvrpcpb.PessimisticLockRequest{Context: ctx, Mutations: lock, PrimaryLock: key, StartVersion: ts, ForUpdateTs: ts},
		&kvrpcpb.CommitRequest{Context: ctx, Keys: keys, StartVersion: ts, CommitVersion: ts + 1},
		&kvrpcpb.CheckSecondaryLocksRequest{Context: ctx, Keys: keys, StartVersion: ts},
	}
}

// isExpiredCallRefused reports whether resp refuses one of expiredCalls.
func isExpiredCallRefused(call wire.Call, resp *ordealpb.Response) bool {
	if regionErr, _, ok := wire.Errors(call, resp); !ok || regionErr != nil {
		return true
	}
	switch r := wire.Inner(resp).(type) {
	case *kvrpcpb.CommitResponse:
		return false // a key error would claim that the transaction has not committed
	case interface{ GetPairs() []*kvrpcpb.KvPair }:
		return slices.ContainsFunc(r.GetPairs(), func(p *kvrpcpb.KvPair) bool { return p.GetError() != nil })
	case interface{ GetErrors() []*kvrpcpb.KeyError }:
		return len(r.GetErrors()) > 0
	case interface{ GetError() *kvrpcpb.KeyError }:
		return r.GetError() != nil
	}
	return false
}

// callBelowSafePoints starts the prober. Its key lies among the garbage keys of bucket. The safe
// point of a key never decreases, so it must survive restarts, snapshots, splits and merges.
func (tx *Transactions) callBelowSafePoints(bucket int) {
	key := fmt.Appendf(nil, "k%02x/garbage%sexpired", bucket, apimodel.Marker)
	encoded := tx.Cluster.Boundary(key)
	safePoint := tx.trackSafePoint(encoded)
	hasKey := func(r target.Region) bool { return region.Overlaps(r.Start, r.End, encoded, Successor(encoded)) }

	tx.Handle.Go(cluster.ProbeNode, "expired transaction", func(p world.Proc) {
		for n := 0; !tx.Handle.FaultsEnded(); p.Sleep(expiredCallPause) {
			point := safePoint()
			if point == 0 {
				continue
			}
			r := xslices.Find(tx.Cluster.Regions(), hasKey)
			if r.Leader == 0 {
				continue
			}
			calls := expiredCalls(ContextOf(r, 0, 0), key, point-1)
			call := calls[n%len(calls)]
			n++
			resp, err := kvclient.ProcCaller(p).CallStore(world.Addr{Node: r.Leader}, call, expiredCallPause)
			if err != nil {
				continue
			}
			tx.CountChecks(checkBelowSafePoint, 1)
			if !isExpiredCallRefused(call, resp) {
				tx.Violate(checkBelowSafePoint, "%s served a %T for key %q just below its safe point %d",
					phrase.Store(r.Leader), call, phrase.Key(key), point)
			}
		}
	})
}

// trackSafePoint returns a function that returns the highest safe point that any replica has applied
// to an encoded key, or 0.
func (tx *Transactions) trackSafePoint(key []byte) func() uint64 {
	var safePoint uint64
	event.On(&tx.Observer.Stores.GarbageRemoved, func(e event.GarbageRemoved) {
		if region.Contains(e.Descriptor, key) {
			safePoint = max(safePoint, e.SafePoint)
		}
	})
	return func() uint64 { return safePoint }
}
