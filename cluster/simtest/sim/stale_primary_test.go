package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// scriptedTxn sends single calls of one transaction, whose locks expire at once.
type scriptedTxn struct {
	t     *testing.T
	p     world.Proc
	c     *kvclient.Client
	start uint64
}

func (s *scriptedTxn) timestamp() uint64 {
	ts, err := s.c.Timestamp()
	require.NoError(s.t, err)
	return ts
}

// route returns the context of a call for key.
func (s *scriptedTxn) route(key string) *kvrpcpb.Context {
	r, leader, err := s.c.LocateRegion(mvcc.Encode([]byte(key)))
	require.NoError(s.t, err)
	return &kvrpcpb.Context{RegionId: r.GetId(), RegionEpoch: r.GetRegionEpoch(), Peer: leader}
}

func (s *scriptedTxn) send(call wire.Call) *tikvpb.BatchCommandsResponse_Response {
	to := world.Addr{Node: world.NodeID(call.GetContext().GetPeer().GetStoreId())}
	resp, err := kvclient.ProcCaller(s.p).CallStore(to, call, time.Second)
	require.NoError(s.t, err)
	regionErr, _, _ := wire.Errors(call, resp)
	require.Nil(s.t, regionErr)
	return resp.GetTxn()
}

func (s *scriptedTxn) lock(key, primary string) {
	require.Empty(s.t, s.send(&kvrpcpb.PessimisticLockRequest{
		Context:      s.route(key),
		Mutations:    []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: []byte(key)}},
		PrimaryLock:  []byte(primary),
		StartVersion: s.start,
		ForUpdateTs:  s.start,
		LockTtl:      1,
	}).GetPessimisticLock().GetErrors())
}

func (s *scriptedTxn) prewrite(key, primary string, async bool) {
	require.Empty(s.t, s.send(&kvrpcpb.PrewriteRequest{
		Context:        s.route(key),
		Mutations:      putMutations("new", key),
		PrimaryLock:    []byte(primary),
		StartVersion:   s.start,
		LockTtl:        1,
		UseAsyncCommit: async,
	}).GetPrewrite().GetErrors())
}

// commitPrimary prewrites y and b, and commits only the primary y.
func (s *scriptedTxn) commitPrimary() {
	s.prewrite("y", "y", false /* async */)
	s.prewrite("b", "y", false /* async */)
	require.Nil(s.t, s.send(&kvrpcpb.CommitRequest{
		Context:       s.route("y"),
		Keys:          [][]byte{[]byte("y")},
		StartVersion:  s.start,
		CommitVersion: s.timestamp(),
	}).GetCommit().GetError())
}

// stalePrimaries lists transactions whose lock on a names a key that is not, or does not seem to
// be, their primary. want is the correct value of both b and y.
var stalePrimaries = []struct {
	name, want string
	run        func(*scriptedTxn)
}{
	{"pessimistic lock names itself", "new", func(s *scriptedTxn) { // tidb#43243
		s.lock("a", "a")
		s.commitPrimary()
	}},
	{"pessimistic lock names an unused key", "new", func(s *scriptedTxn) {
		s.lock("a", "c")
		s.commitPrimary()
	}},
	{"pessimistic lock names a secondary", "new", func(s *scriptedTxn) { // tidb#42937
		s.lock("a", "b")
		s.commitPrimary()
	}},
	{"pessimistic lock names a secondary of an incomplete async commit", "old", func(s *scriptedTxn) {
		s.lock("a", "b")
		s.prewrite("b", "y", true /* async */)
	}},
	{"primary has a stale pessimistic lock", "old", func(s *scriptedTxn) {
		s.lock("y", "c")
		s.prewrite("a", "y", false /* async */)
		s.prewrite("b", "y", false /* async */)
	}},
	{"prewrite names a secondary", "new", func(s *scriptedTxn) {
		s.prewrite("a", "b", false /* async */)
		s.commitPrimary()
	}},
	{"prewrites name each other", "old", func(s *scriptedTxn) {
		s.prewrite("a", "b", false /* async */)
		s.prewrite("b", "y", false /* async */)
		s.prewrite("y", "b", false /* async */)
	}},
}

// TestStalePrimary checks that a transaction stays atomic if garbage collection or a writer first
// meets a lock with a wrong primary key.
func TestStalePrimary(t *testing.T) {
	t.Parallel()
	resolvers := map[string]func(*kvclient.Client) error{
		"collector": func(c *kvclient.Client) error { return c.CollectGarbage(time.Millisecond) },
		"writer": func(c *kvclient.Client) error {
			_, err := c.Txn().Put([]byte("a"), []byte("other"))
			return err
		},
	}
	for _, test := range stalePrimaries {
		for name, resolve := range resolvers {
			t.Run(test.name+"/"+name, func(t *testing.T) {
				t.Parallel()
				var got []string
				withTxnCluster(t, func(p world.Proc, c *kvclient.Client) {
					first, err := c.Begin(kvclient.TxnOptions{})
					require.NoError(t, err)
					require.NoError(t, first.Commit(putMutations("old", "b", "y")))
					s := &scriptedTxn{t: t, p: p, c: c}
					s.start = s.timestamp()
					test.run(s)
					p.Sleep(5 * time.Second)

					require.NoError(t, resolve(c))
					scan := &kvrpcpb.ScanLockRequest{Context: s.route("a"), MaxVersion: s.start, EndKey: []byte("b")}
					require.Empty(t, s.send(scan).GetScanLock().GetLocks())
					got = readKeys(t, c, "b", "y")
				})
				require.Equal(t, []string{test.want, test.want}, got)
			})
		}
	}
}

// TestLockThatCannotCommitIsRemoved lets a faulty client commit its primary key below the last
// commit of a secondary key. That commit must survive, and the lock must not block garbage
// collection.
func TestLockThatCannotCommitIsRemoved(t *testing.T) {
	t.Parallel()
	withTxnCluster(t, func(p world.Proc, c *kvclient.Client) {
		p.Sleep(5 * time.Second) // until the cluster version has risen
		s := &scriptedTxn{t: t, p: p, c: c}
		s.start = s.timestamp()
		_, err := c.Txn().Put([]byte("b"), []byte("later"))
		require.NoError(t, err)

		s.prewrite("y", "y", false /* async */)
		require.Empty(t, s.send(&kvrpcpb.PrewriteRequest{
			Context:            s.route("b"),
			Mutations:          putMutations("new", "b"),
			PessimisticActions: make([]kvrpcpb.PrewriteRequest_PessimisticAction, 1),
			PrimaryLock:        []byte("y"),
			StartVersion:       s.start,
			ForUpdateTs:        s.timestamp(),
		}).GetPrewrite().GetErrors())
		commit := func(key string) *kvrpcpb.KeyError {
			return s.send(&kvrpcpb.CommitRequest{
				Context:       s.route(key),
				Keys:          [][]byte{[]byte(key)},
				StartVersion:  s.start,
				CommitVersion: s.start + 1,
			}).GetCommit().GetError()
		}
		require.Nil(t, commit("y"))
		require.NotNil(t, commit("b").GetCommitTsExpired())

		p.Sleep(time.Second)
		require.NoError(t, c.CollectGarbage(time.Millisecond))
		scan := &kvrpcpb.ScanLockRequest{Context: s.route("b"), MaxVersion: s.start}
		require.Empty(t, s.send(scan).GetScanLock().GetLocks())
		require.Equal(t, []string{"later"}, readKeys(t, c, "b"))
	})
}

// resolveRefuser refuses all calls of ResolveLock.
type resolveRefuser struct{ kvclient.Caller }

func (r resolveRefuser) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	if _, ok := call.(*kvrpcpb.ResolveLockRequest); ok {
		return nil, world.ErrRefused
	}
	return r.Caller.CallStore(to, call, timeout)
}

// TestUnresolvedLockHoldsSafePoint checks that garbage collection keeps the outcome of a
// transaction as long as it fails to resolve one of its locks.
func TestUnresolvedLockHoldsSafePoint(t *testing.T) {
	t.Parallel()
	withTxnSim(t, func(p world.Proc, sim *Sim) {
		s := &scriptedTxn{t: t, p: p, c: sim.Client(p)}
		readKeys(t, s.c, "b", "y") // waits for the leaders
		s.start = s.timestamp()
		s.commitPrimary()
		p.Sleep(5 * time.Second)

		collector := kvclient.NewCaller(resolveRefuser{Caller: kvclient.ProcCaller(p)}, sim.cfg.PDAddrs(), sim.cfg.Client)
		require.Error(t, collector.CollectGarbage(time.Millisecond))
		points, err := s.c.SafePoints(nil, nil)
		require.NoError(t, err)
		require.Less(t, points.GetGcSafePoint(), s.start)
	})
}
