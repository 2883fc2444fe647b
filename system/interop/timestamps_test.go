package interop

import (
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/tikv/client-go/v2/oracle"
	"github.com/tikv/client-go/v2/txnkv"
)

// startTxnCluster starts a transactional cluster for one test, and returns a client of it.
func startTxnCluster(t testing.TB) *txnkv.Client {
	c, err := start(filepath.Join(t.TempDir(), "data"), "-api=txn")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.stop()) })
	client, err := txnkv.NewClient(c.pdMembers)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, client.Close()) })
	return client
}

// TestFutureTimestampsDoNoHarm checks that a client cannot stop a cluster with a wrong timestamp.
func TestFutureTimestampsDoNoHarm(t *testing.T) {
	t.Parallel()
	client := startTxnCluster(t)
	key := []byte("k")
	putAndGet := func(value string) {
		txn, err := client.Begin()
		require.NoError(t, err)
		txn.SetEnable1PC(true)
		require.NoError(t, txn.Set(key, []byte(value)))
		require.NoError(t, txn.Commit(t.Context()))
		now, err := client.GetTimestamp(t.Context())
		require.NoError(t, err)
		for _, ts := range []uint64{now, math.MaxUint64} {
			got, err := client.GetSnapshot(ts).Get(t.Context(), key)
			require.NoError(t, err)
			require.Equal(t, value, string(got))
		}
	}
	putAndGet("1")

	tomorrow := oracle.GoTimeToTS(time.Now().Add(24 * time.Hour))
	_, err := client.GC(t.Context(), tomorrow)
	require.ErrorContains(t, err, "not allocated")
	_, err = client.GetPDClient().UpdateGCSafePoint(t.Context(), tomorrow)
	require.ErrorContains(t, err, "not allocated")

	// A store that gets no timely response from PD serves the read, so this one needs patience.
	require.Eventually(t, func() bool {
		_, err := client.GetSnapshot(uint64(time.Now().UnixNano())).Get(t.Context(), key)
		return err != nil && strings.Contains(err.Error(), "not been allocated")
	}, time.Minute, 10*time.Millisecond)
	putAndGet("2")

	_, err = client.GC(t.Context(), oracle.GoTimeToTS(time.Now().Add(-time.Minute)))
	require.NoError(t, err)
}
