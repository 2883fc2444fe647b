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
	"ordeal/system/kvclient"
	"ordeal/workloads"
)

// TxnKV is a client.Client of a cluster that takes transactional calls, with the interface of workloads. How it goes about a
// transaction is drawn: it locks keys first or not, and reads them in one of several ways. A client that has died goes on as a
// new one.
type TxnKV struct {
	c    *kvclient.Client
	rand *rand.Rand
	// tried, if not nil, hears of each transaction.
	tried func(kvclient.OpStats)
	// dies says that the client may die.
	dies bool
}

var _ interface {
	workloads.KV
	workloads.Transactions
} = (*TxnKV)(nil)

// NewTxnKV adapts a client. If it dies, it may do so at any moment in a transaction.
func NewTxnKV(c *kvclient.Client, rand *rand.Rand, dies bool, tried func(kvclient.OpStats)) *TxnKV {
	return &TxnKV{c: c, rand: rand, dies: dies, tried: tried}
}

const (
	// diesEvery: a client dies before one in so many calls.
	diesEvery = 200
	// pessimisticEvery: one in so many transactions that write locks its keys before it reads them.
	pessimisticEvery = 3
	// scansEvery: one in so many reads of several keys is a scan.
	scansEvery = 4
	// scanMost bounds the pairs of such a scan. If there are more keys between those asked for, they are read one by one.
	scanMost = 64
)

// lockTTLs are how long locks stand. Short ones are broken while their owner lives.
var lockTTLs = []time.Duration{20 * time.Millisecond, 200 * time.Millisecond, time.Second}

// Transact implements workloads.Transactions.
func (k *TxnKV) Transact(
	_ context.Context, keys []string, change func([]workloads.Value) []checker.KV,
) (seen []workloads.Value, err error) {
	if k.tried != nil {
		defer func() { k.tried(k.c.LastOpStats()) }()
	}
	t, err := k.begin()
	raw := make([][]byte, len(keys))
	for i, key := range keys {
		raw[i] = []byte(key)
	}
	if err == nil && change != nil && k.rand.IntN(pessimisticEvery) == 0 {
		err = t.Lock(raw...)
	}
	if err == nil {
		seen, err = k.read(t, raw)
	}
	if err != nil || change == nil {
		return seen, workloads.NoEffect(err)
	}
	var writes []*kvrpcpb.Mutation
	for _, w := range change(seen) {
		writes = append(writes, &kvrpcpb.Mutation{Op: kvrpcpb.Op_Put, Key: []byte(w.Key), Value: []byte(w.Value)})
	}
	return seen, commit(t, writes)
}

func (k *TxnKV) begin() (*kvclient.Txn, error) {
	return k.c.Begin(kvclient.TxnOptions{
		LockTTL: lockTTLs[k.rand.IntN(len(lockTTLs))],
		Dies:    func() bool { return k.dies && k.rand.IntN(diesEvery) == 0 },
	})
}

func commit(t *kvclient.Txn, writes []*kvrpcpb.Mutation) error {
	err := t.Commit(writes)
	if errors.Is(err, kvclient.ErrOutcomeUnknown) {
		return err
	}
	return workloads.NoEffect(err)
}

// read reads keys, some of them by a scan.
func (k *TxnKV) read(t *kvclient.Txn, keys [][]byte) ([]workloads.Value, error) {
	found := map[string]string{}
	if k.rand.IntN(scansEvery) == 0 {
		end := append(bytes.Clone(slices.MaxFunc(keys, bytes.Compare)), 0)
		pairs, err := t.Scan(slices.MinFunc(keys, bytes.Compare), end, scanMost)
		if err != nil {
			return nil, err
		}
		for _, p := range pairs {
			found[string(p.GetKey())] = string(p.GetValue())
		}
		if len(pairs) < scanMost {
			return inOrder(keys, found), nil
		}
	}
	values, err := t.Get(keys...)
	for i, v := range values {
		if v.Found {
			found[string(keys[i])] = string(v.Value)
		}
	}
	return inOrder(keys, found), err
}

func inOrder(keys [][]byte, found map[string]string) (values []workloads.Value) {
	for _, key := range keys {
		value, ok := found[string(key)]
		values = append(values, workloads.Value{Found: ok, Value: value})
	}
	return values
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
	return commit(t, []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_Del, Key: []byte(key)}})
}

// CompareAndSwap implements workloads.KV.
func (k *TxnKV) CompareAndSwap(context.Context, string, workloads.Value, string) (workloads.Swap, error) {
	return workloads.Swap{}, workloads.NoEffect(errors.ErrUnsupported)
}
