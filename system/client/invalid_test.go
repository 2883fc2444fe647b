package client_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/clustertest"
	"ordeal/internal/kv/proto/region"
	"ordeal/system/client"
)

func TestInputThatCannotSucceedIsInvalid(t *testing.T) {
	t.Parallel()
	raw := connect(t, clustertest.Start(t, nil).PDs, client.Options{Timeout: time.Minute})
	txn := connect(t, clustertest.StartTxn(t).PDs, client.Options{Timeout: time.Minute})
	ctx := t.Context()
	write := func(c *client.Client, key, value []byte) error {
		return c.Transact(ctx, nil, func([]client.Value) ([]client.Write, error) {
			return []client.Write{{Key: key, Value: value}}, nil
		})
	}
	valid := []byte("a")

	for _, key := range [][]byte{nil, make([]byte, region.MaxKeySize+1)} {
		errs := map[string]error{"Put": raw.Put(ctx, key, nil), "Delete": raw.Delete(ctx, key)}
		_, _, errs["Get"] = raw.Get(ctx, key)
		_, _, errs["CompareAndSwap"] = raw.CompareAndSwap(ctx, key, client.Value{}, nil)
		errs["write"] = write(txn, key, nil)
		errs["read"] = txn.Transact(ctx, [][]byte{key}, func([]client.Value) ([]client.Write, error) { return nil, nil })
		for method, err := range errs {
			require.ErrorIs(t, err, client.ErrInvalid, "%s with a key of %d bytes", method, len(key))
		}
	}

	long := make([]byte, region.MaxValueSize+1)
	require.ErrorIs(t, raw.Put(ctx, valid, long), client.ErrInvalid)
	require.ErrorIs(t, write(txn, valid, long), client.ErrInvalid)
	require.ErrorIs(t, write(txn, make([]byte, 3633), nil), client.ErrInvalid, "the key is too long once encoded")
	require.ErrorIs(t, raw.DeleteRange(ctx, []byte("b"), valid), client.ErrInvalid)
	require.ErrorIs(t, write(raw, valid, nil), client.ErrInvalid)
	require.ErrorIs(t, txn.Put(ctx, valid, nil), client.ErrInvalid)
}
