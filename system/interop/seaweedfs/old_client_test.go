package seaweedfs

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/tikv/client-go/v2/config"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/rawkv"
	"github.com/tikv/client-go/v2/txnkv"
)

// TestOldClientRaw checks the raw API of client-go v2.0.7 before and after each store is killed.
func TestOldClientRaw(t *testing.T) {
	t.Parallel()
	c := start(t, "raw")
	ctx := t.Context()
	raw, err := rawkv.NewClient(ctx, c.pdMembers, config.Security{})
	require.NoError(t, err)
	defer raw.Close()
	raw.SetAtomicForCAS(true)
	a, b := []byte("a"), []byte("b")
	require.NoError(t, raw.BatchPut(ctx, [][]byte{a, b}, [][]byte{a, b}))
	old, swapped, err := raw.CompareAndSwap(ctx, a, a, b)
	require.NoError(t, err)
	require.True(t, swapped)
	require.Equal(t, a, old)
	require.NoError(t, raw.Delete(ctx, b))
	for id := 1; id <= stores; id++ {
		c.killAndRestart(t, id)
		require.NoError(t, raw.Put(ctx, fmt.Append(nil, "k", id), a))
	}
	value, err := raw.Get(ctx, a)
	require.NoError(t, err)
	require.Equal(t, b, value)
	require.NoError(t, raw.DeleteRange(ctx, []byte("k2"), []byte("k3")))
	keys, _, err := raw.Scan(ctx, a, nil, 10)
	require.NoError(t, err)
	require.Equal(t, [][]byte{a, []byte("k1"), []byte("k3")}, keys)
}

// TestOldClientTransactions checks each of the client's commit protocols, and write conflicts.
func TestOldClientTransactions(t *testing.T) {
	t.Parallel()
	c := start(t, "txn")
	ctx := t.Context()
	client, err := txnkv.NewClient(c.pdMembers)
	require.NoError(t, err)
	defer client.Close()
	begin := func() *txnkv.KVTxn {
		txn, err := client.Begin()
		require.NoError(t, err)
		return txn
	}
	a, b := []byte("a"), []byte("b")
	for _, way := range []string{"optimistic", "pessimistic", "async commit", "one phase"} {
		txn := begin()
		late := begin()
		txn.SetEnableAsyncCommit(way == "async commit")
		txn.SetEnable1PC(way == "one phase")
		if way == "pessimistic" {
			txn.SetPessimistic(true)
			require.NoError(t, txn.LockKeys(ctx, kv.NewLockCtx(txn.StartTS(), kv.LockNoWait, time.Now()), a, b))
		}
		require.NoError(t, txn.Set(a, []byte(way)))
		require.NoError(t, txn.Set(b, []byte(way)))
		require.NoError(t, txn.Commit(ctx), way)
		require.NoError(t, late.Set(a, a))
		require.True(t, tikverr.IsErrWriteConflict(late.Commit(ctx)), way)
		got, err := begin().BatchGet(ctx, [][]byte{a, b})
		require.NoError(t, err)
		require.Equal(t, map[string][]byte{"a": []byte(way), "b": []byte(way)}, got)
	}
}
