package sim

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/internal/workloadkv"
	"ordeal/cluster/simtest/internal/simrpc"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/workloads"
	"ordeal/world"
)

// featureRecorder records the features of the protocol that calls to stores use.
type featureRecorder struct {
	kvclient.Caller
	// seen holds the names of messages, of fields that are set, of enum values and of some
	// situations.
	seen map[string]bool
	// lastLock is the latest request for pessimistic locks.
	lastLock *kvrpcpb.PessimisticLockRequest
}

func (f *featureRecorder) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	f.recordFields(call.ProtoReflect())
	if len(mvcc.Keys(call)) == 0 {
		f.seen[fmt.Sprint(call.ProtoReflect().Descriptor().Name(), " without keys")] = true
	}
	if r, ok := call.(*kvrpcpb.PessimisticLockRequest); ok {
		isSameTxn := r.GetStartVersion() == f.lastLock.GetStartVersion()
		if isSameTxn && !bytes.Equal(r.GetPrimaryLock(), f.lastLock.GetPrimaryLock()) {
			f.seen["new primary"] = true
		}
		f.lastLock = r
	}
	return f.Caller.CallStore(to, call, timeout)
}

func (f *featureRecorder) recordFields(m protoreflect.Message) {
	f.seen[string(m.Descriptor().Name())] = true
	for field, v := range m.Range {
		f.seen[string(field.Name())] = true
		if field.IsList() {
			v = v.List().Get(0)
		}
		if field.Message() != nil {
			f.recordFields(v.Message())
		} else if field.Enum() != nil {
			f.seen[string(field.Enum().Values().ByNumber(v.Enum()).Name())] = true
		}
	}
}

// TestTxnKVUsesWholeProtocol checks that a client of the workload sends the requests of TiKV's
// client, and that it reads exactly the writes that it has reported as committed.
func TestTxnKVUsesWholeProtocol(t *testing.T) {
	t.Parallel()
	recorder := &featureRecorder{seen: map[string]bool{}}
	withTxnSim(t, func(p world.Proc, c *Sim) {
		recorder.Caller = c.NewApp(cluster.FirstClient, 1, simrpc.Faults{}, nil).Caller(p)
		client := kvclient.NewCaller(wholeRegionCaller{Caller: recorder}, c.cfg.PDAddrs(), c.cfg.Client)
		kv := workloadkv.NewTxnKV(client, p.Rand(), true /* mayCrash */, nil /* onStats */)
		kv.Fragile = true
		committed := map[string]string{}
		for i := range 500 {
			// The keys change, so that some transactions find them absent.
			keys := []string{fmt.Sprint("a", i/4), fmt.Sprint("z", i/4), fmt.Sprint("b", i/4)}
			value := fmt.Sprint(i)
			_, err := kv.Transact(t.Context(), keys, func(seen []workloads.Value) []checker.KV {
				for k, key := range keys {
					require.Equal(t, committed[key], seen[k].Value, "key %s", key)
				}
				return []checker.KV{{Key: keys[0], Value: value}, {Key: keys[1], Value: value}}
			})
			require.NotErrorIs(t, err, kvclient.ErrOutcomeUnknown)
			if err == nil {
				committed[keys[0]], committed[keys[1]] = value, value
			}
			if i%10 == 0 {
				_ = kv.Write([][]byte{[]byte("row")}, putMutations(value, "row", "index"))
			}
		}
	})
	for _, feature := range []string{
		"new primary", "wait_timeout", "return_values", "check_existence", "lock_only_if_exists",
		"WakeUpModeForceLock", "for_update_ts_constraints", "TxnHeartBeatRequest",
		"DO_PESSIMISTIC_CHECK", "DO_CONSTRAINT_CHECK", "SKIP_PESSIMISTIC_CHECK",
		"Lock", "Insert", "CheckNotExists", "Exist", "Strict", "use_async_commit",
		"resolved_locks", "committed_locks", "resolving_pessimistic_lock", "txn_infos",
		"ResolveLockRequest without keys", "PessimisticRollbackRequest without keys",
	} {
		require.True(t, recorder.seen[feature], "no call has used %s", feature)
	}
}

// TestFailedLock checks that a transaction survives a failed call of Lock, whose cleanup is lost,
// but commits only after another call has succeeded.
func TestFailedLock(t *testing.T) {
	t.Parallel()
	withTxnCluster(t, func(_ world.Proc, c *kvclient.Client) {
		rival, err := c.Begin(kvclient.TxnOptions{})
		require.NoError(t, err)
		require.NoError(t, rival.Lock([]byte("z")))

		txn, err := c.Begin(kvclient.TxnOptions{Postpone: func(func()) bool { return true }})
		require.NoError(t, err)
		err = txn.LockWith(kvclient.LockOptions{NoWait: true}, []byte("a"), []byte("z"))
		require.ErrorIs(t, err, kvclient.ErrConflict)
		require.ErrorIs(t, txn.Commit(putMutations("1", "a")), kvclient.ErrNotExecuted)

		require.NoError(t, txn.Lock([]byte("y")))
		require.NoError(t, txn.Heartbeat())
		require.NoError(t, txn.Commit(putMutations("2", "y", "b")))
		require.Equal(t, []string{"", "2", "2"}, readKeys(t, c, "a", "b", "y"))
	})
}
