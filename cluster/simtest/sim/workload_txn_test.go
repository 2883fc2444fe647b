package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// withTxnCluster runs f as a client of a transactional cluster with two regions.
func withTxnCluster(t *testing.T, f func(world.Proc, *kvclient.Client)) {
	t.Helper()
	withTxnSim(t, func(p world.Proc, c *Sim) { f(p, c.Client(p)) })
}

// withTxnSim is like withTxnCluster, but lets f create its client.
func withTxnSim(t *testing.T, f func(world.Proc, *Sim)) {
	t.Helper()
	net := worldsim.DefaultNet()
	net.Loss = 0
	w := worldsim.New(worldsim.Config{Seed: 1, Net: net, CheckPayloads: true})
	cfg := cluster.DefaultConfig()
	cfg.Clients = 1
	cfg.Stores = 3
	cfg.SplitKeys = [][]byte{[]byte("m")}
	cfg.EnableTransactions()
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	done := false
	w.Go(cluster.FirstClient, "c0", func(p world.Proc) {
		f(p, c)
		done = true
	})
	require.True(t, w.RunWhile(func() bool { return !done }, w.Now().Add(5*time.Minute)))
	require.NoError(t, w.Close())
}

func putMutations(value string, keys ...string) (all []*kvrpcpb.Mutation) {
	for _, k := range keys {
		all = append(all, &kvrpcpb.Mutation{Key: []byte(k), Value: []byte(value)})
	}
	return all
}

// readKeys reads keys in a new transaction. An absent key yields an empty string.
func readKeys(t *testing.T, c *kvclient.Client, keys ...string) (values []string) {
	t.Helper()
	txn, err := c.Begin(kvclient.TxnOptions{})
	require.NoError(t, err)
	var raw [][]byte
	for _, k := range keys {
		raw = append(raw, []byte(k))
	}
	got, err := txn.Get(raw...)
	require.NoError(t, err)
	for _, v := range got {
		values = append(values, string(v.Value))
	}
	return values
}

// TestTransactions checks snapshot reads, write conflicts, explicit locks and scans in transactions
// that span two regions.
func TestTransactions(t *testing.T) {
	t.Parallel()
	withTxnCluster(t, func(_ world.Proc, c *kvclient.Client) {
		begin := func() *kvclient.Txn {
			txn, err := c.Begin(kvclient.TxnOptions{})
			require.NoError(t, err)
			return txn
		}
		early := begin()
		late := begin()
		require.NoError(t, late.Commit(putMutations("1", "a", "z")))
		got, err := early.Get([]byte("a"))
		require.NoError(t, err)
		require.False(t, got[0].Found, "the key was committed after the transaction began")
		require.ErrorIs(t, early.Commit(putMutations("2", "z", "b")), kvclient.ErrNotExecuted)
		require.Equal(t, []string{"1", "", "1"}, readKeys(t, c, "a", "b", "z"))

		locks := begin()
		require.NoError(t, locks.Lock([]byte("a"), []byte("z")))
		require.NoError(t, locks.Commit(putMutations("3", "z")))
		require.Equal(t, []string{"1", "3"}, readKeys(t, c, "a", "z"))

		pairs, err := begin().Scan([]byte("a"), nil, 10)
		require.NoError(t, err)
		require.Len(t, pairs, 2, "the scan spans two regions")
		pairs, err = begin().Scan([]byte("a"), []byte("z"), 10)
		require.NoError(t, err)
		require.Len(t, pairs, 1)
	})
}

// TestLockOfCrashedClient checks that reads bypass the lock of a crashed client, and that writes
// wait for it to expire.
func TestLockOfCrashedClient(t *testing.T) {
	t.Parallel()
	withTxnCluster(t, func(p world.Proc, c *kvclient.Client) {
		callsLeft := 2 // allow the calls that begin the transaction and lock the key
		txn, err := c.Begin(kvclient.TxnOptions{
			Protocol: kvclient.TwoPhase,
			Crash:    func() bool { callsLeft--; return callsLeft < 0 },
		})
		require.NoError(t, err)
		require.ErrorIs(t, txn.Commit(putMutations("1", "a")), kvclient.ErrClientCrashed)
		require.EqualError(t, kvclient.ErrClientCrashed, workloads.ErrClientCrashed.Error(), "histories hold texts")
		began := p.Now()
		pairs, _, last, err := c.Txn().ScanPart([]byte("a"), []byte("b"), 10)
		require.NoError(t, err)
		require.Empty(t, pairs)
		require.True(t, last)
		require.Less(t, p.Now().Sub(began), time.Second)
		_, err = c.Txn().Put([]byte("a"), []byte("2"))
		require.NoError(t, err)
	})
}

// TestClientCrashAtomicity crashes a client at each of its calls and checks that readers see all of
// its transaction or none of it.
func TestClientCrashAtomicity(t *testing.T) {
	t.Parallel()
	testClientCrashAtomicity(t, kvclient.TwoPhase, 1) // before it commits the secondary
	testClientCrashAtomicity(t, kvclient.Async, 2)    // before it commits either key
}

// testClientCrashAtomicity expects the given number of clients to crash after they have committed.
func testClientCrashAtomicity(t *testing.T, protocol kvclient.Protocol, crashedLate int) {
	withTxnCluster(t, func(_ world.Proc, c *kvclient.Client) {
		for _, locks := range []bool{false, true} {
			committed := 0
			for calls, alive := 0, false; !alive; calls++ {
				callsLeft := calls
				a := fmt.Sprint("a", locks, calls)
				z := fmt.Sprint("z", locks, calls)
				txn, err := c.Begin(kvclient.TxnOptions{
					Protocol: protocol,
					Crash:    func() bool { callsLeft--; return callsLeft < 0 },
				})
				if err == nil && locks {
					err = txn.Lock([]byte(a), []byte(z))
				}
				if err == nil {
					err = txn.Commit(putMutations("1", a, z))
				}
				seen := readKeys(t, c, a, z)
				require.Equal(t, seen[0], seen[1], "after %d calls", calls)
				require.Equal(t, err == nil, seen[0] == "1")
				alive = callsLeft >= 0
				if err == nil {
					committed++
				} else {
					require.ErrorIs(t, err, kvclient.ErrClientCrashed)
				}
			}
			require.Equal(t, 1+crashedLate, committed)
		}
	})
}
