package cluster

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/workloads"
)

// TxnKV adapts a kvclient.Client of a transactional cluster to the interfaces of package workloads.
// It randomizes how each transaction runs: whether it locks its keys first, and how it reads them.
// After a simulated crash, it continues as a new client.
type TxnKV struct {
	// OnReadBack, if not nil, makes the client read back some of its writes. It is called after each
	// such read; missed is set if the read has returned the value that the write had replaced.
	OnReadBack func(key []byte, missed bool)

	// c performs the transactions.
	c *kvclient.Client
	// rand makes all random choices, so its seed determines them.
	rand *rand.Rand
	// onStats, if not nil, receives the statistics of each transaction.
	onStats func(kvclient.OpStats)
	// mayCrash is true if the client may crash.
	mayCrash bool
	// released holds the locks of an earlier transaction.
	released []kvclient.Lock
}

// NewTxnKV returns a TxnKV that uses c. If mayCrash is true, the client may crash at any point in a
// transaction. If onStats is not nil, it receives the statistics of each transaction.
func NewTxnKV(c *kvclient.Client, rand *rand.Rand, mayCrash bool, onStats func(kvclient.OpStats)) *TxnKV {
	return &TxnKV{c: c, rand: rand, mayCrash: mayCrash, onStats: onStats}
}

const (
	// A client crashes before a call with probability 1/crashEvery.
	crashEvery = 200
	// One transaction in fragileEvery exercises recovery: it crashes with probability
	// 1/fragileCrashEvery, and its locks expire at once. Half of those also make some stores
	// decline to choose a commit timestamp.
	fragileEvery = 4
	// fragileCrashEvery replaces crashEvery in such a transaction.
	fragileCrashEvery = 10
	// A write transaction locks its keys before reading them with probability 1/pessimisticEvery.
	pessimisticEvery = 3
	// A read uses a scan with probability 1/scansEvery.
	scansEvery = 4
	// A client with OnReadBack reads back a write with probability 1/readBackEvery.
	readBackEvery = 32
	// A transaction releases its locks together with earlier ones with probability
	// 1/sharedReleaseEvery.
	sharedReleaseEvery = 4
	// releaseTimeout bounds the time that a committed transaction spends on its remaining locks.
	releaseTimeout = time.Second
	// scanLimit is the limit of a read that uses a scan. If the range holds more keys, the requested
	// keys are read individually.
	scanLimit = 64
)

// lockTTLs are the lock TTLs to choose from. Short ones expire while their owner is still alive.
var lockTTLs = []time.Duration{20 * time.Millisecond, 200 * time.Millisecond, time.Second}

// protocols are the commit protocols to choose from. OnePhase is listed twice to double its odds.
var protocols = []kvclient.Protocol{kvclient.OnePhase, kvclient.OnePhase, kvclient.Async, kvclient.TwoPhase}

// Transact implements workloads.Transactions. It reads the keys and, unless change is nil, commits
// the writes that change returns. An error before the commit has had no effect.
func (k *TxnKV) Transact(
	_ context.Context, keys []string, change func([]workloads.Value) []checker.KV,
) (seen []workloads.Value, err error) {
	if k.onStats != nil {
		defer func() { k.onStats(k.c.LastOpStats()) }()
	}
	t, err := k.begin()
	if err != nil {
		return nil, workloads.NoEffect(err)
	}
	raw := toBytes(keys)
	if change != nil && xrand.OneIn(k.rand, pessimisticEvery) {
		if err := t.Lock(raw...); err != nil {
			return nil, workloads.NoEffect(err)
		}
	}
	seen, err = k.read(t, raw)
	if err != nil || change == nil {
		return seen, workloads.NoEffect(err)
	}

	writes := xslices.Map(change(seen), func(w checker.KV) *kvrpcpb.Mutation {
		return &kvrpcpb.Mutation{Op: kvrpcpb.Op_Put, Key: []byte(w.Key), Value: []byte(w.Value)}
	})
	err = t.Decide(writes)
	wrote := err == nil && len(writes) > 0
	if wrote && k.OnReadBack != nil && xrand.OneIn(k.rand, readBackEvery) {
		old := seen[slices.Index(keys, string(writes[0].Key))]
		k.readBack(writes[0], old)
	}
	k.release(t)
	return seen, Classify(err)
}

// release releases the locks of a transaction. Sometimes it shares the calls with an earlier
// transaction, as package client does, although other clients may have resolved those locks.
func (k *TxnKV) release(t *kvclient.Txn) {
	locks := t.Locks()
	if len(locks) > 0 && xrand.OneIn(k.rand, sharedReleaseEvery) {
		err := k.c.Release(slices.Concat(k.released, locks), releaseTimeout)
		if err == nil {
			k.released = locks
		}
		return
	}
	t.Release(releaseTimeout)
}

// readBack reads a key at the maximum timestamp while a committed write may still be locked, and
// passes the result to OnReadBack. The history cannot hold such a read,
// because it is ordered only with the writes of its own key.
func (k *TxnKV) readBack(write *kvrpcpb.Mutation, old workloads.Value) {
	got, err := k.c.Latest().Get(write.Key)
	if err != nil {
		return
	}
	replaced := old.Found && old.Value != string(write.Value)
	k.OnReadBack(write.Key, replaced && string(got[0].Value) == old.Value)
}

// begin starts a transaction with a random lock TTL and commit protocol.
func (k *TxnKV) begin() (*kvclient.Txn, error) {
	crashOdds := crashEvery // Crash sees the later change for a fragile transaction
	opts := kvclient.TxnOptions{
		LockTTL:      lockTTLs[k.rand.IntN(len(lockTTLs))],
		Protocol:     protocols[k.rand.IntN(len(protocols))],
		PrimaryFirst: k.mayCrash && xrand.OneIn(k.rand, 2),
		Crash:        func() bool { return k.mayCrash && xrand.OneIn(k.rand, crashOdds) },
	}
	if k.mayCrash && xrand.OneIn(k.rand, fragileEvery) {
		crashOdds = fragileCrashEvery
		opts.LockTTL = time.Millisecond
		if k.rand.IntN(2) == 1 {
			opts.CommitAheadMax = -time.Hour
		}
	}
	return k.c.Begin(opts)
}

// read reads keys, sometimes by using a scan.
func (k *TxnKV) read(t *kvclient.Txn, keys [][]byte) ([]workloads.Value, error) {
	found := map[string]workloads.Value{}
	valueOf := func(key []byte) workloads.Value { return found[string(key)] }
	if xrand.OneIn(k.rand, scansEvery) {
		start := slices.MinFunc(keys, bytes.Compare)
		last := slices.MaxFunc(keys, bytes.Compare)
		end := append(bytes.Clone(last), 0) // the smallest key after last
		pairs, err := t.Scan(start, end, scanLimit)
		if err != nil {
			return nil, err
		}
		for _, p := range pairs {
			found[string(p.GetKey())] = workloads.Value{Found: true, Value: string(p.GetValue())}
		}
		if len(pairs) < scanLimit {
			return xslices.Map(keys, valueOf), nil
		}
	}
	values, err := t.Get(keys...)
	for i, v := range values {
		if v.Found {
			found[string(keys[i])] = workloads.Value{Found: true, Value: string(v.Value)}
		}
	}
	return xslices.Map(keys, valueOf), err
}

// Get implements workloads.KV.
func (k *TxnKV) Get(ctx context.Context, key string) (workloads.Value, error) {
	seen, err := k.Transact(ctx, []string{key}, nil)
	if err != nil {
		return workloads.Value{}, err
	}
	return seen[0], nil
}

// Put implements workloads.KV.
func (k *TxnKV) Put(ctx context.Context, key, value string) error {
	_, err := k.Transact(ctx, []string{key}, func([]workloads.Value) []checker.KV {
		return []checker.KV{{Key: key, Value: value}}
	})
	return err
}

// Delete implements workloads.KV.
func (k *TxnKV) Delete(_ context.Context, key string) error {
	t, err := k.begin()
	if err != nil {
		return workloads.NoEffect(err)
	}
	err = t.Commit([]*kvrpcpb.Mutation{{Op: kvrpcpb.Op_Del, Key: []byte(key)}})
	return Classify(err)
}

// CompareAndSwap implements workloads.KV.
// It always fails, because workloads of a transactional cluster use Transact instead.
func (k *TxnKV) CompareAndSwap(context.Context, string, workloads.Value, string) (workloads.Swap, error) {
	return workloads.Swap{}, workloads.NoEffect(errors.ErrUnsupported)
}
