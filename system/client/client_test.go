package client_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/clustertest"
	_ "ordeal/internal/testutil" // tunes the heap
	"ordeal/system/client"
	"ordeal/system/kvclient"
	"ordeal/world"
)

func connect(t *testing.T, at []string, o client.Options) *client.Client {
	t.Helper()
	c, err := client.New(at, o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

// TestCalls checks the basic key-value calls against a real cluster, and the errors for an
// oversized key and a canceled context.
func TestCalls(t *testing.T) {
	t.Parallel()
	c := connect(t, clustertest.Start(t, nil).PDs, client.Options{})
	ctx := t.Context()
	require.NoError(t, c.Put(ctx, []byte("a"), nil))
	value, found, err := c.Get(ctx, []byte("a"))
	require.NoError(t, err)
	require.True(t, found)
	require.Empty(t, value)
	_, found, err = c.Get(ctx, []byte("b"))
	require.NoError(t, err)
	require.False(t, found)

	swapped, seen, err := c.CompareAndSwap(ctx, []byte("a"), client.Value{}, []byte("1"))
	require.NoError(t, err)
	require.False(t, swapped)
	require.True(t, seen.Found)
	swapped, _, err = c.CompareAndSwap(ctx, []byte("a"), seen, []byte("1"))
	require.NoError(t, err)
	require.True(t, swapped)

	require.NoError(t, c.Put(ctx, []byte("b"), []byte("2")))
	pairs, err := c.Scan(ctx, nil, nil, 10)
	require.NoError(t, err)
	require.Equal(t, []client.Pair{
		{Key: []byte("a"), Value: []byte("1")},
		{Key: []byte("b"), Value: []byte("2")},
	}, pairs)
	require.NoError(t, c.Delete(ctx, []byte("b")))
	require.NoError(t, c.DeleteRange(ctx, nil, nil))
	pairs, err = c.Scan(ctx, nil, nil, 10)
	require.NoError(t, err)
	require.Empty(t, pairs)

	require.ErrorIs(t, c.Put(ctx, make([]byte, 1<<20), nil), client.ErrInvalid)
	ended, cancel := context.WithCancel(ctx)
	cancel()
	require.ErrorIs(t, c.Put(ended, []byte("c"), nil), client.ErrNotDone)
}

func TestUnreachableCluster(t *testing.T) {
	t.Parallel()
	c := connect(t, []string{"127.0.0.1:1"}, client.Options{Timeout: 100 * time.Millisecond})
	err := c.Put(t.Context(), []byte("a"), nil)
	require.ErrorIs(t, err, client.ErrNotDone)
	require.ErrorContains(t, err, "connection refused")
}

// TestSwapsAreCountedOnce increments a counter with compare-and-swap while stores crash and
// connections break. A swap that was applied but reported as "not swapped" would push the counter
// above the number of successful and indeterminate calls.
func TestSwapsAreCountedOnce(t *testing.T) {
	t.Parallel()
	const clients, crashes = 8, 3
	var conns breaker
	cluster := clustertest.StartListening(t, conns.listen)
	key := []byte("counter")
	c := connect(t, cluster.PDs, client.Options{})
	require.NoError(t, c.Put(t.Context(), key, []byte("0")))

	var swaps, unknown atomic.Int64
	var work sync.WaitGroup
	done := make(chan struct{})
	for range clients {
		work.Go(func() {
			for seen := (client.Value{Value: []byte("0"), Found: true}); ; {
				select {
				case <-done:
					return
				default:
				}
				n, err := strconv.Atoi(string(seen.Value))
				if err != nil {
					t.Errorf("invalid counter value %q", seen.Value)
					return
				}
				ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
				swapped, now, err := c.CompareAndSwap(ctx, key, seen, fmt.Append(nil, n+1))
				cancel()
				switch {
				case errors.Is(err, client.ErrUnknown):
					unknown.Add(1)
				case err != nil:
				case swapped:
					swaps.Add(1)
					seen.Value = fmt.Append(nil, n+1)
				default:
					seen = now
				}
			}
		})
	}
	for i := range crashes {
		before := swaps.Load()
		for range 3 {
			require.Eventually(t, func() bool { return swaps.Load() > before+10 }, time.Minute, time.Millisecond)
			before = swaps.Load()
			conns.closeAll() // interrupt calls in flight
		}
		store := world.NodeID(1 + i%3)
		require.NoError(t, cluster.World.Crash(store))
		require.NoError(t, cluster.World.Restart(store))
	}
	close(done)
	work.Wait()
	require.Eventually(t, func() bool { // indeterminate swaps may still take effect
		value, _, err := c.Get(t.Context(), key)
		if err != nil {
			return false
		}
		n, err := strconv.ParseInt(string(value), 10, 64)
		require.NoError(t, err)
		require.GreaterOrEqual(t, n, swaps.Load(), "acknowledged swaps were lost")
		require.LessOrEqual(t, n, swaps.Load()+unknown.Load(), "swaps reported as failed were applied")
		return true
	}, time.Minute, 10*time.Millisecond)
	t.Logf("%d swaps, %d with an unknown outcome", swaps.Load(), unknown.Load())
}

// TestTransactions checks that concurrent transfers between two keys lose no update.
func TestTransactions(t *testing.T) {
	t.Parallel()
	const clients, moves = 4, 5
	c := connect(t, clustertest.StartTxn(t).PDs, client.Options{Timeout: time.Minute})
	keys := [][]byte{[]byte("a"), []byte("b")}
	number := func(v client.Value) int {
		n, _ := strconv.Atoi(string(v.Value)) // an absent key is 0
		return n
	}
	var work sync.WaitGroup
	for range clients {
		work.Go(func() {
			for done := 0; done < moves; {
				err := c.Transact(t.Context(), keys, func(v []client.Value) ([]client.Write, error) {
					return []client.Write{
						{
							Key:   keys[0],
							Value: fmt.Append(nil, number(v[0])-1),
						}, {Key: keys[1], Value: fmt.Append(nil, number(v[1])+1)},
					}, nil
				})
				if err == nil {
					done++
				} else if !errors.Is(err, client.ErrConflict) {
					t.Error(err)
					return
				}
			}
		})
	}
	work.Wait()
	require.NoError(t, c.Transact(t.Context(), keys, func(v []client.Value) ([]client.Write, error) {
		require.Equal(t, []int{-clients * moves, clients * moves}, []int{number(v[0]), number(v[1])})
		return nil, nil
	}))
	require.ErrorContains(t, c.Put(t.Context(), keys[0], nil), "started with -api=txn")
}

// TestScanInPages checks that a full page does not end the scan of a region.
func TestScanInPages(t *testing.T) {
	t.Parallel()
	c := connect(t, clustertest.StartTxn(t).PDs, client.Options{Timeout: time.Minute})
	var want []client.Write
	for i := range 30 {
		want = append(want, client.Write{Key: fmt.Appendf(nil, "k%02d", i), Value: []byte("v")})
	}
	require.NoError(t, c.Transact(t.Context(), nil, func([]client.Value) ([]client.Write, error) { return want, nil }))
	require.NoError(t, c.Do(t.Context(), func(kv *kvclient.Client) error {
		for _, end := range []string{"", "k29\x00"} {
			for _, limit := range []int{10, 1, 7, 30, 31} {
				var got []client.Write
				var start []byte
				for done := false; !done; {
					pairs, next, last, err := kv.Txn().ScanPart(start, []byte(end), limit)
					require.NoError(t, err)
					for _, p := range pairs {
						got = append(got, client.Write{Key: p.GetKey(), Value: p.GetValue()})
					}
					start, done = next, last
				}
				require.Equal(t, want, got, "pages of %d up to %q", limit, end)
			}
		}
		_, _, _, err := kv.Txn().ScanPart(nil, nil, 0)
		require.ErrorIs(t, err, kvclient.ErrInvalid, "an empty page would skip the region")
		return nil
	}))
}

// TestLockOfDeadClientIsResolved checks that the store reports a lock before the request times out.
func TestLockOfDeadClientIsResolved(t *testing.T) {
	t.Parallel()
	c := connect(t, clustertest.StartTxn(t).PDs, client.Options{Timeout: 30 * time.Second})
	for range 2 {
		require.NoError(t, c.Do(t.Context(), func(kv *kvclient.Client) error {
			txn, err := kv.Begin(kvclient.TxnOptions{LockTTL: time.Millisecond})
			require.NoError(t, err)
			return txn.Lock([]byte("a"))
		}))
	}
}

// TestOtherCluster checks that PD and the stores permanently reject a client of another cluster.
func TestOtherCluster(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, nil)
	err := connect(t, cluster.PDs, client.Options{ClusterID: 2, Timeout: time.Hour}).Put(t.Context(), []byte("a"), nil)
	require.ErrorIs(t, err, client.ErrNotDone)
	require.Regexp(t, `this is cluster \d+, the request is for cluster 2`, err.Error())

	c := connect(t, cluster.PDs, client.Options{})
	require.NoError(t, c.Put(t.Context(), []byte("a"), []byte("1")))
	cluster.World.SetClusterID(2) // only the store servers check this ID
	require.Eventually(t, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		err := c.Put(ctx, []byte("a"), []byte("2"))
		return err != nil && strings.Contains(err.Error(), "this is a store of cluster 2")
	}, time.Minute, time.Millisecond)
	cluster.World.SetClusterID(0)
	value, _, err := c.Get(t.Context(), []byte("a"))
	require.NoError(t, err)
	require.Equal(t, "1", string(value))
}

// TestCanceledCallIsNoTimeout repeats the call, because it may or may not get a session first.
func TestCanceledCallIsNoTimeout(t *testing.T) {
	t.Parallel()
	c := connect(t, clustertest.Start(t, nil).PDs, client.Options{})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 30 {
		require.ErrorIs(t, c.Put(ctx, []byte("a"), nil), context.Canceled)
	}
}
