package workloadkv

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/workloads"
)

// This file chooses how each transaction of a TxnKV uses the protocol. The choices cover the
// behavior of TiKV's Go client, because a client that behaves better than the protocol requires
// hides bugs. None of them weakens snapshot isolation, so the checks of a history need not know
// them.
//
// The choices are options of the ordinary client, so runs still test the code that users run. An
// imitation has only the behaviors that its authors have noticed, so the workload txn also runs
// through TiKV's real client; see system/interop.

// mishaps holds the odds of a transaction's accidents. Each has a probability of 1 in the given
// number.
type mishaps struct {
	// crashEvery applies before each call.
	crashEvery int
	// loseEvery applies to each cleanup.
	loseEvery int
	// delayEvery applies to each cleanup that is not lost.
	delayEvery int
	// restartEvery applies to a transaction that has all its pessimistic locks. It releases them
	// and locks other keys, as after a failed statement.
	restartEvery int
}

// usualMishaps are rare, because an abandoned lock blocks its key until it expires.
var usualMishaps = mishaps{crashEvery: 200, loseEvery: 200, delayEvery: 200, restartEvery: 8}

// fragileMishaps returns the odds for a transaction whose locks expire at once. Each is one of two
// extremes. With moderate odds for all, few transactions would have several accidents and still
// commit.
func fragileMishaps(r *rand.Rand) mishaps {
	return mishaps{
		crashEvery:   xrand.Pick(r, 6, usualMishaps.crashEvery),
		loseEvery:    xrand.Pick(r, 1, 8),
		delayEvery:   xrand.Pick(r, 1, 8),
		restartEvery: xrand.Pick(r, 1, 2),
	}
}

const (
	// One transaction in fragileEvery exercises recovery. Half of those also make some stores
	// decline to choose a commit timestamp.
	fragileEvery = 4
	// A write transaction locks keys before reading them with probability 1/pessimisticEvery.
	pessimisticEvery = 3
	// An optional feature of the protocol is used with probability 1/featureEvery.
	featureEvery = 4
	// A heartbeat precedes a call with probability 1/heartbeatEvery.
	heartbeatEvery = 50
	// A late cleanup precedes a call with probability 1/lateCleanupEvery.
	lateCleanupEvery = 4
	// lateCleanupsMax bounds the late cleanups of a client. Further ones run at once.
	lateCleanupsMax = 8
	// lockRoundsMax bounds how often a transaction begins to acquire its pessimistic locks.
	lockRoundsMax = 3
	// storeWaitMax bounds the wait for a lock in a store. It leaves time to detect a deadlock.
	storeWaitMax = time.Second
)

// lockTTLs are the lock TTLs to choose from. Short ones expire while their owner is still alive.
var lockTTLs = []time.Duration{20 * time.Millisecond, 200 * time.Millisecond, time.Second}

// protocols are the commit protocols to choose from. OnePhase is listed twice to double its odds.
var protocols = []kvclient.Protocol{kvclient.OnePhase, kvclient.OnePhase, kvclient.Async, kvclient.TwoPhase}

// randomTxn is a transaction of a TxnKV.
type randomTxn struct {
	*kvclient.Txn
	mishaps
	kv *TxnKV
}

// deviates returns true with probability 1/n, but never for a client that must not crash.
func (k *TxnKV) deviates(n int) bool { return k.mayCrash && xrand.OneIn(k.rand, n) }

// begin starts a transaction with random options. blind permits it to overwrite concurrent writes.
func (k *TxnKV) begin(blind bool) (*randomTxn, error) {
	t := &randomTxn{kv: k, mishaps: usualMishaps}
	opts := kvclient.TxnOptions{
		LockTTL:           xrand.Pick(k.rand, lockTTLs...),
		Protocol:          xrand.Pick(k.rand, protocols...),
		PrimaryFirst:      k.deviates(2),
		CommitWithPrimary: k.deviates(featureEvery),
		OrderedCommit:     k.deviates(featureEvery),
		BlindWrites:       blind,
		Crash:             t.beforeCall,
		Postpone:          t.postpone,
	}
	if k.deviates(featureEvery) {
		opts.BatchKeysMax = xrand.Between(k.rand, 1, 2)
	}
	if k.Fragile || k.deviates(fragileEvery) {
		t.mishaps = fragileMishaps(k.rand)
		opts.LockTTL = time.Millisecond
		if xrand.OneIn(k.rand, 2) {
			opts.CommitAheadMax = -time.Hour
		}
	}
	var err error
	t.Txn, err = k.c.Begin(opts)
	return t, err
}

// beforeCall runs the client's background work, and reports whether the client then crashes.
func (t *randomTxn) beforeCall() bool {
	if t.Txn == nil {
		return false // the call for the start timestamp
	}
	k := t.kv
	if len(k.lateCleanups) > 0 && k.deviates(lateCleanupEvery) {
		i := k.rand.IntN(len(k.lateCleanups))
		cleanup := k.lateCleanups[i]
		k.lateCleanups = slices.Delete(k.lateCleanups, i, i+1)
		cleanup()
	}
	if k.deviates(heartbeatEvery) {
		_ = t.Heartbeat() // if the lock is gone, the commit fails too
	}
	return k.deviates(t.crashEvery)
}

// postpone implements kvclient.TxnOptions.Postpone.
func (t *randomTxn) postpone(cleanup func()) bool {
	k := t.kv
	if k.deviates(t.loseEvery) {
		return true
	}
	isLate := len(k.lateCleanups) < lateCleanupsMax && k.deviates(t.delayEvery)
	if isLate {
		k.lateCleanups = append(k.lateCleanups, cleanup)
	}
	return isLate
}

// lock acquires pessimistic locks on some of the keys. It may start over with other keys and
// another primary, so that each cleanup that is lost or late leaves locks that name a former
// primary.
func (t *randomTxn) lock(keys [][]byte) error {
	rounds := xrand.Between(t.kv.rand, 2, lockRoundsMax)
	for round := 1; ; round++ {
		err := t.lockSome(keys)
		isLast := round == rounds
		switch {
		case err == nil && (isLast || !t.kv.deviates(t.restartEvery)):
			return nil
		case err == nil:
			t.Unlock()
		case isLast || !errors.Is(err, kvclient.ErrConflict):
			return err
		}
	}
}

// lockSome locks a random subset of keys, in a random order and with any number of calls.
func (t *randomTxn) lockSome(keys [][]byte) error {
	k := t.kv
	if !k.mayCrash {
		return t.Lock(keys...)
	}
	keys = xslices.Map(k.rand.Perm(len(keys)), func(i int) []byte { return keys[i] })
	keys = keys[:xrand.Between(k.rand, 1, len(keys))]
	perCall := len(keys)
	if k.deviates(featureEvery) {
		perCall = xrand.Between(k.rand, 1, len(keys))
	}
	for part := range slices.Chunk(keys, perCall) {
		opts := kvclient.LockOptions{
			NoWait:    k.deviates(featureEvery),
			StoreWait: xrand.LogBetween(k.rand, time.Millisecond, storeWaitMax),
			Fair:      k.deviates(featureEvery),
			Read:      xrand.Between(k.rand, kvclient.ReadNothing, kvclient.ReadExistingOnly),
		}
		if err := t.LockWith(opts, part...); err != nil {
			return err
		}
	}
	return nil
}

// abandon ends a transaction that has failed with err before its commit, and returns the error for
// the history.
func (t *randomTxn) abandon(err error) error {
	if !errors.Is(err, kvclient.ErrClientCrashed) {
		t.Unlock()
	}
	return workloads.NoEffect(err)
}

// addConditions makes the commit of writes depend on some of the values that the transaction has
// seen at keys. It may modify the writes, and returns them with further mutations that write
// nothing.
func (k *TxnKV) addConditions(writes []*kvrpcpb.Mutation, keys []string, seen []workloads.Value) []*kvrpcpb.Mutation {
	for i, key := range keys {
		m := xslices.Find(writes, func(m *kvrpcpb.Mutation) bool { return string(m.GetKey()) == key })
		switch exists := seen[i].Found; {
		case xrand.OneIn(k.rand, 2): // no condition on this key
		case m == nil && exists:
			writes = append(writes, &kvrpcpb.Mutation{Op: kvrpcpb.Op_Lock, Key: []byte(key)})
		case m == nil:
			writes = append(writes, &kvrpcpb.Mutation{Op: kvrpcpb.Op_CheckNotExists, Key: []byte(key)})
		case exists:
			m.Assertion = kvrpcpb.Assertion_Exist
		default:
			m.Op = kvrpcpb.Op_Insert
			m.Assertion = xrand.Pick(k.rand, kvrpcpb.Assertion_None, kvrpcpb.Assertion_NotExist)
		}
	}
	return writes
}
