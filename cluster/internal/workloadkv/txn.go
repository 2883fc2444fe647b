package workloadkv

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/workloads"
)

// TxnKV adapts a kvclient.Client of a transactional cluster to the interfaces of package workloads.
// It randomizes how each transaction runs: whether it locks its keys first, and how it reads them.
// After a simulated crash, it continues as a new client.
type TxnKV struct {
	Intent
	// OnReadBack, if not nil, makes the client read back some of its writes. It is called after
	// each such read; missed is set if the read has returned the value that the write had replaced.
	OnReadBack func(key []byte, missed bool)
	// Fragile makes every transaction likely to leave locks behind, instead of only some.
	Fragile bool

	// c performs the transactions.
	c *kvclient.Client
	// rand makes all random choices, so its seed determines them.
	rand *rand.Rand
	// onStats, if not nil, receives the statistics of each transaction.
	onStats func(kvclient.OpStats)
	// mayCrash is true if the client may crash.
	mayCrash bool
	// released holds the locks of an earlier transaction, which the next shared release sends
	// again.
	released []kvclient.Lock
	// lateCleanups holds the postponed cleanups that are still to run.
	lateCleanups []func()
}

// NewTxnKV returns a TxnKV that uses c. If mayCrash is true, the client may crash at any point in a
// transaction, and uses all variants of the protocol. If onStats is not nil, it
// receives the statistics of each transaction.
func NewTxnKV(c *kvclient.Client, rand *rand.Rand, mayCrash bool, onStats func(kvclient.OpStats)) *TxnKV {
	return &TxnKV{c: c, rand: rand, mayCrash: mayCrash, onStats: onStats}
}

const (
	// Write takes no pessimistic locks with probability 1/optimisticWriteEvery.
	optimisticWriteEvery = 3
	// A read uses a scan with probability 1/scansEvery.
	scansEvery = 4
	// A client with OnReadBack reads back a write with probability 1/readBackEvery.
	readBackEvery = 32
	// A transaction releases its locks together with earlier ones with probability
	// 1/sharedReleaseEvery.
	sharedReleaseEvery = 4
	// releaseTimeout bounds the time that a committed transaction spends on its remaining locks.
	releaseTimeout = time.Second
	// scanLimit is the limit of a read that uses a scan. If the range holds more keys, the
	// requested keys are read individually.
	scanLimit = 64
)

// Transact implements workloads.Transactions. It reads the keys and, unless change is nil, commits
// the writes that change returns. An error before the commit has had no effect.
func (k *TxnKV) Transact(
	_ context.Context, keys []string, change func([]workloads.Value) []checker.KV,
) (seen []workloads.Value, err error) {
	defer func() { err = k.explain(err) }()
	if k.onStats != nil {
		defer func() { k.onStats(k.c.LastOpStats()) }()
	}
	t, err := k.begin(false /* blind */)
	if err != nil {
		return nil, workloads.NoEffect(err)
	}
	raw := toBytes(keys)
	if change != nil && xrand.OneIn(k.rand, pessimisticEvery) {
		if err := t.lock(raw); err != nil {
			return nil, t.abandon(err)
		}
	}
	seen, err = k.read(t.Txn, raw)
	if err != nil {
		return nil, t.abandon(err)
	}
	if change == nil {
		return seen, nil
	}

	writes := xslices.Map(change(seen), func(w checker.KV) *kvrpcpb.Mutation {
		return &kvrpcpb.Mutation{Op: kvrpcpb.Op_Put, Key: []byte(w.Key), Value: []byte(w.Value)}
	})
	if len(writes) > 0 && k.deviates(featureEvery) {
		writes = k.addConditions(writes, keys, seen)
	}
	err = t.Decide(writes)
	wrote := err == nil && len(writes) > 0
	if wrote && k.OnReadBack != nil && xrand.OneIn(k.rand, readBackEvery) {
		old := seen[slices.Index(keys, string(writes[0].Key))]
		k.readBack(writes[0], old)
	}
	k.release(t)
	return seen, Classify(err)
}

// Write commits writes without reading their keys, and may overwrite concurrent writes. It may
// first lock any of keys, which must not be empty. Its errors are those of kvclient.Txn.Commit.
func (k *TxnKV) Write(keys [][]byte, writes []*kvrpcpb.Mutation) error {
	t, err := k.begin(k.deviates(2) /* blind */)
	if err != nil {
		return err
	}
	if !xrand.OneIn(k.rand, optimisticWriteEvery) {
		if err := t.lock(keys); err != nil {
			return t.abandon(err)
		}
	}
	err = t.Decide(writes)
	k.release(t)
	return err
}

// release releases the locks of a transaction. Sometimes it shares the calls with an earlier
// transaction, as package client does, although other clients may have resolved those locks.
func (k *TxnKV) release(t *randomTxn) {
	locks := t.Locks()
	if len(locks) == 0 || t.postpone(func() { t.Release(releaseTimeout) }) {
		return
	}
	if xrand.OneIn(k.rand, sharedReleaseEvery) {
		err := k.c.Release(slices.Concat(k.released, locks), releaseTimeout)
		if err == nil {
			k.released = locks
		}
		return
	}
	t.Release(releaseTimeout)
}

// readBack reads a key at the maximum timestamp while a committed write may still be locked, and
// passes the result to OnReadBack. A read that fails proves nothing, and is ignored. The history
// cannot hold such a read, because it is ordered only with the writes of its own key.
func (k *TxnKV) readBack(write *kvrpcpb.Mutation, old workloads.Value) {
	got, err := k.c.Latest().Get(write.Key)
	if err != nil {
		return
	}
	replaced := old.Found && old.Value != string(write.Value)
	k.OnReadBack(write.Key, replaced && string(got[0].Value) == old.Value)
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
	t, err := k.begin(false /* blind */)
	if err != nil {
		return workloads.NoEffect(err)
	}
	err = t.Commit([]*kvrpcpb.Mutation{{Op: kvrpcpb.Op_Del, Key: []byte(key)}})
	return k.explain(Classify(err))
}

// CompareAndSwap implements workloads.KV.
// It always fails, because workloads of a transactional cluster use Transact instead.
func (k *TxnKV) CompareAndSwap(context.Context, string, workloads.Value, string) (workloads.Swap, error) {
	return workloads.Swap{}, workloads.NoEffect(errors.ErrUnsupported)
}
