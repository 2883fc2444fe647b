package interop

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/txnkv"
)

// clientBatchBytes is the size up to which TiKV's client fills a call, however small the keys are.
const clientBatchBytes = 16 << 10

// smallKeys returns n keys that consist of prefix and two more bytes.
func smallKeys(prefix string, n int) (keys [][]byte) {
	for i := range n {
		keys = append(keys, binary.BigEndian.AppendUint16([]byte(prefix), uint16(i)))
	}
	return keys
}

func TestRawBatchesOfSmallPairs(t *testing.T) {
	t.Parallel()
	client := connect(t)
	keys := smallKeys("#/", 3000)
	require.NoError(t, client.BatchPut(t.Context(), keys, keys))
	values, err := client.BatchGet(t.Context(), keys)
	require.NoError(t, err)
	require.Equal(t, keys, values)
	require.NoError(t, client.BatchDelete(t.Context(), keys))
	left, _, err := client.Scan(t.Context(), []byte("#/"), []byte("#0"), 1)
	require.NoError(t, err)
	require.Empty(t, left)

	// The longest batch repeats a key of one byte, with an empty value.
	keys = slices.Repeat([][]byte{[]byte("#")}, clientBatchBytes+1)
	require.NoError(t, client.BatchPut(t.Context(), keys, make([][]byte, len(keys))))
}

// TestTransactionsOfSmallKeys fills each kind of transactional call with keys of two bytes.
func TestTransactionsOfSmallKeys(t *testing.T) {
	t.Parallel()
	client := startTxnCluster(t)
	keys := smallKeys("", clientBatchBytes/2+1)
	begin := func(pessimistic bool) *txnkv.KVTxn {
		txn, err := client.Begin()
		require.NoError(t, err)
		txn.SetPessimistic(pessimistic)
		if pessimistic {
			// Without waiting, this fails if the last rollback has left a lock.
			lockCtx := kv.NewLockCtx(txn.StartTS(), kv.LockNoWait, time.Now())
			require.NoError(t, txn.LockKeys(t.Context(), lockCtx, keys...))
		}
		for _, key := range keys {
			require.NoError(t, txn.Set(key, []byte{1}))
		}
		return txn
	}
	loser := begin(false)
	require.NoError(t, begin(true).Rollback())
	require.NoError(t, begin(true).Commit(t.Context()))
	require.ErrorContains(t, loser.Commit(t.Context()), "write conflict")

	now, err := client.GetTimestamp(t.Context())
	require.NoError(t, err)
	values, err := client.GetSnapshot(now).BatchGet(t.Context(), keys)
	require.NoError(t, err)
	require.Equal(t, len(keys), len(values))
}
