package kvclient_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/cluster/clustertest"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/world"
	"ordeal/world/sim"
)

// watchingCaller shows each call to a store to a function before it sends it.
type watchingCaller struct {
	kvclient.Caller
	// admit returns false for a call that is to be lost.
	admit func(wire.Call) bool
}

func (c watchingCaller) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	if !c.admit(call) {
		c.Sleep(timeout)
		return nil, world.ErrTimeout
	}
	return c.Caller.CallStore(to, call, timeout)
}

// TestAbandonedTransactionCostsOneCheck writes or reads the keys of a transaction whose client has died
// after its prewrite.
func TestAbandonedTransactionCostsOneCheck(t *testing.T) {
	t.Parallel()
	const count = 3000
	var keys [][]byte
	for i := range count {
		keys = append(keys, fmt.Appendf(nil, "k%05d", i))
	}
	writes := xslices.Map(keys, func(k []byte) *kvrpcpb.Mutation { return &kvrpcpb.Mutation{Key: k, Value: k} })
	for name, meet := range map[string]func(*kvclient.Txn) error{
		"write": func(txn *kvclient.Txn) error { return txn.Decide(writes) },
		"read": func(txn *kvclient.Txn) error {
			_, err := txn.Get(keys...)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runTxnClient(t, func(connect func(func(wire.Call) bool) *kvclient.Client) {
				isPrewrite := func(call wire.Call) bool {
					_, ok := call.(*kvrpcpb.PrewriteRequest)
					return ok
				}
				dying, err := connect(isPrewrite).Begin(kvclient.TxnOptions{LockTTL: time.Millisecond})
				require.NoError(t, err)
				require.Error(t, dying.Decide(writes))

				calls := map[string]int{}
				txn, err := connect(func(call wire.Call) bool {
					calls[fmt.Sprintf("%T", call)]++
					return true
				}).Begin(kvclient.TxnOptions{})
				require.NoError(t, err)
				require.NoError(t, meet(txn))
				require.Equal(t, 1, calls["*kvrpcpb.CheckTxnStatusRequest"], calls)
				for _, n := range calls {
					require.LessOrEqual(t, n, count/250, calls)
				}
			})
		})
	}
}

// runTxnClient runs f as the client of a simulated transactional cluster.
func runTxnClient(t *testing.T, f func(connect func(admit func(wire.Call) bool) *kvclient.Client)) {
	net := sim.DefaultNet()
	net.Loss = 0
	w := sim.New(sim.Config{Seed: 1, Net: net})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	cfg := cluster.DefaultConfig()
	cfg.Store.Txn = true
	cfg.PD.Schedulers = nil
	c, err := clustertest.Simulate(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())

	done := false
	w.Go(cluster.FirstClient, "client", func(p world.Proc) {
		f(func(admit func(wire.Call) bool) *kvclient.Client {
			caller := watchingCaller{Caller: kvclient.ProcCaller(p), admit: admit}
			return kvclient.NewCaller(caller, []world.Addr{{Node: cluster.PDNode}}, kvclient.Options{})
		})
		done = true
	})
	require.True(t, w.RunWhile(func() bool { return !done }, w.Now().Add(time.Hour)), "the client did not finish")
}
