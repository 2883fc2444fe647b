package mvcc

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
)

// TestLostPessimisticLock checks that a transaction cannot write a key that another transaction
// changed after its lock was lost, even if it has since locked another key at a later timestamp.
func TestLostPessimisticLock(t *testing.T) {
	t.Parallel()
	data := memSnapshot{}
	lock := func(key string, at uint64) {
		resp := execute[*kvrpcpb.PessimisticLockResponse](t, data, &kvrpcpb.PessimisticLockRequest{
			Mutations:    []*kvrpcpb.Mutation{{Key: []byte(key)}},
			PrimaryLock:  []byte("b"),
			StartVersion: 5,
			ForUpdateTs:  at,
		})
		require.Empty(t, resp.GetErrors())
	}
	prewrite := func(start, forUpdate uint64, keys ...string) []*kvrpcpb.KeyError {
		req := &kvrpcpb.PrewriteRequest{
			PrimaryLock:    []byte(keys[0]),
			StartVersion:   start,
			ForUpdateTs:    forUpdate,
			AssertionLevel: kvrpcpb.AssertionLevel_Strict,
		}
		for _, k := range keys {
			req.Mutations = append(req.Mutations, &kvrpcpb.Mutation{
				Key:       []byte(k),
				Assertion: kvrpcpb.Assertion_NotExist,
			})
			req.PessimisticActions = append(req.PessimisticActions, kvrpcpb.PrewriteRequest_DO_PESSIMISTIC_CHECK)
		}
		return execute[*kvrpcpb.PrewriteResponse](t, data, req).GetErrors()
	}
	lock("a", 10)
	execute[*kvrpcpb.PessimisticRollbackResponse](t, data, &kvrpcpb.PessimisticRollbackRequest{
		StartVersion: 5,
		ForUpdateTs:  10,
		Keys:         [][]byte{[]byte("a")},
	})
	require.Empty(t, prewrite(11, 0, "a"))
	execute[*kvrpcpb.CommitResponse](t, data, &kvrpcpb.CommitRequest{
		StartVersion:  11,
		CommitVersion: 13,
		Keys:          [][]byte{[]byte("a")},
	})
	lock("b", 20)
	errs := prewrite(5, 20, "b", "a")
	require.Len(t, errs, 1)
	require.Contains(t, errs[0].GetAbort(), "pessimistic lock not found")
	require.Empty(t, prewrite(5, 20, "b"))
}

// TestFailedLockResponses checks the response fields that TiKV's client requires when locking
// fails.
func TestFailedLockResponses(t *testing.T) {
	t.Parallel()
	data := memSnapshot{}
	mutations := []*kvrpcpb.Mutation{{Key: []byte("a")}}
	require.Empty(t, execute[*kvrpcpb.PrewriteResponse](t, data, &kvrpcpb.PrewriteRequest{
		Mutations:    mutations,
		PrimaryLock:  []byte("a"),
		StartVersion: 5,
		LockTtl:      3000,
	}).GetErrors())
	for forUpdate, ttl := range []uint64{3000, 0} {
		locked := execute[*kvrpcpb.PrewriteResponse](t, data, &kvrpcpb.PrewriteRequest{
			Mutations:          mutations,
			PrimaryLock:        []byte("a"),
			StartVersion:       6,
			ForUpdateTs:        uint64(forUpdate),
			PessimisticActions: make([]kvrpcpb.PrewriteRequest_PessimisticAction, 1),
		}).GetErrors()[0].GetLocked()
		require.EqualValues(t, 5, locked.GetLockVersion())
		require.Equal(t, ttl, locked.GetLockTtl())
	}
	failed := execute[*kvrpcpb.PessimisticLockResponse](t, data, &kvrpcpb.PessimisticLockRequest{
		Mutations:    mutations,
		PrimaryLock:  []byte("a"),
		StartVersion: 6,
		ForUpdateTs:  6,
		WakeUpMode:   kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeForceLock,
	})
	require.Len(t, failed.GetErrors(), 1)
	require.Len(t, failed.GetResults(), 1)
	require.Equal(t, kvrpcpb.PessimisticLockKeyResultType_LockResultFailed, failed.GetResults()[0].GetType())
}

func TestPessimisticLockResponseLimit(t *testing.T) {
	t.Parallel()
	data := memSnapshot{}
	lock := &kvrpcpb.PessimisticLockRequest{
		PrimaryLock:  []byte("a"),
		StartVersion: 20,
		ForUpdateTs:  20,
		ReturnValues: true,
	}
	for i := range 5 {
		key := []byte{'a' + byte(i)}
		commit(t, data, 10, 11, string(key), string(make([]byte, region.BatchBytesMax/4)))
		lock.Mutations = append(lock.Mutations, &kvrpcpb.Mutation{Key: key})
	}
	before := maps.Clone(data)
	resp := execute[*kvrpcpb.PessimisticLockResponse](t, data, lock)
	require.Contains(t, resp.GetErrors()[0].GetAbort(), "lock fewer keys")
	require.Empty(t, resp.GetValues())
	require.Equal(t, before, data)
	lock.Mutations = lock.Mutations[:4]
	require.Len(t, execute[*kvrpcpb.PessimisticLockResponse](t, data, lock).GetValues(), 4)
}

// TestResolvingDelayedLockKeepsLatestCommit resolves a pessimistic lock that a delayed request took
// after its transaction had committed and another had written the key. Reads between the two commits
// must not see the later one.
func TestResolvingDelayedLockKeepsLatestCommit(t *testing.T) {
	t.Parallel()
	data := memSnapshot{}
	key := []byte("a")
	commit(t, data, 20, 30, "a", "later")
	require.Empty(t, execute[*kvrpcpb.PessimisticLockResponse](t, data, &kvrpcpb.PessimisticLockRequest{
		Mutations:    []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: key}},
		PrimaryLock:  []byte("b"),
		StartVersion: 5,
		ForUpdateTs:  6,
		WakeUpMode:   kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeForceLock,
	}).GetErrors())
	execute[*kvrpcpb.ResolveLockResponse](t, data, &kvrpcpb.ResolveLockRequest{
		StartVersion:  5,
		CommitVersion: 10,
		Keys:          [][]byte{key},
	})
	got, _, err := Read(Region{Snapshot: data.reader()}, &kvrpcpb.GetRequest{Key: key, Version: 15})
	require.NoError(t, err)
	require.True(t, got.(*kvrpcpb.GetResponse).GetNotFound())
}

// TestStaleLockHidesNoConflict leaves a lock of a request that its client has given up. The client then
// writes the key on the basis of its snapshot.
func TestStaleLockHidesNoConflict(t *testing.T) {
	t.Parallel()
	data := memSnapshot{}
	key := []byte("a")
	commit(t, data, 11, 12, "a", "concurrent")
	require.Empty(t, execute[*kvrpcpb.PessimisticLockResponse](t, data, &kvrpcpb.PessimisticLockRequest{
		Mutations:    []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: key}},
		PrimaryLock:  key,
		StartVersion: 10,
		ForUpdateTs:  13,
	}).GetErrors())
	errs := execute[*kvrpcpb.PrewriteResponse](t, data, &kvrpcpb.PrewriteRequest{
		Mutations:          []*kvrpcpb.Mutation{{Key: key}},
		PessimisticActions: []kvrpcpb.PrewriteRequest_PessimisticAction{kvrpcpb.PrewriteRequest_DO_CONSTRAINT_CHECK},
		PrimaryLock:        key,
		StartVersion:       10,
		ForUpdateTs:        14,
	}).GetErrors()
	require.Len(t, errs, 1)
	require.NotNil(t, errs[0].GetConflict())
}
