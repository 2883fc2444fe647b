package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/system/mvcc"
)

// longPrewrite returns a prewrite for the first store, whose value gets a record of its own.
func (s *script) longPrewrite(key string, start uint64) *kvrpcpb.PrewriteRequest {
	return &kvrpcpb.PrewriteRequest{
		Context:      s.context(s.machine(1), 1, nil),
		Mutations:    []*kvrpcpb.Mutation{{Key: []byte(key), Value: make([]byte, 1000)}},
		PrimaryLock:  []byte(key),
		StartVersion: start,
	}
}

// lockingRead returns a pessimistic lock for the first store, which reads the key when it is applied.
func (s *script) lockingRead(key string, ts uint64) *kvrpcpb.PessimisticLockRequest {
	return &kvrpcpb.PessimisticLockRequest{
		Context:      s.context(s.machine(1), 1, nil),
		Mutations:    []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: []byte(key)}},
		PrimaryLock:  []byte(key),
		StartVersion: ts,
		ForUpdateTs:  ts,
		ReturnValues: true,
	}
}

// resolution returns a request to the first store that resolves the lock of a key.
func (s *script) resolution(key string, start, commit uint64) *kvrpcpb.ResolveLockRequest {
	return &kvrpcpb.ResolveLockRequest{
		Context:       s.context(s.machine(1), 1, nil),
		Keys:          [][]byte{[]byte(key)},
		StartVersion:  start,
		CommitVersion: commit,
	}
}

// TestCommitAtTheStartIsRefused sends five calls whose application would stop every store. The refusal
// must not wait for the end of an upgrade.
func TestCommitAtTheStartIsRefused(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=3 txn version=3")
	s.write(s.longPrewrite("k", 10))
	refusal := s.write(s.resolution("k", 10, 10))
	s.write(s.longPrewrite("k", 10))
	s.write(s.resolution("k", 10, 0))
	require.NotContains(t, s.write(s.lockingRead("k", 20)), "broken")
	require.Contains(t, refusal, "timestamp 10 is not after the start timestamp 10")
}

// TestBrokenKeyFailsOnlyItsRequests removes a committed value from all replicas, as earlier builds could.
func TestBrokenKeyFailsOnlyItsRequests(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=3 txn")
	s.write(s.longPrewrite("k", 10))
	s.write(s.resolution("k", 10, 11))
	s.cfg.Events.KeyBroken = event.Topic[event.KeyBroken]{} // the observer would report this damage
	for _, m := range s.machines {
		b := m.eng.NewBatch()
		lo, hi := engine.DataRange(nil, nil)
		m.eng.Scan(lo, hi, func(key, _ []byte) bool {
			if mvcc.IsLongValue(engine.UserKey(key)) {
				b.Delete(key)
			}
			return true
		})
		m.eng.Commit(b)
	}

	const defect = `key "k" is broken: the value of transaction 10 is missing`
	s.collectGarbage(5)
	require.Len(t, s.machine(1).node.BrokenKeys(), 1, "garbage collection finds the key without a request")
	s.do("crash s3 keep=all")
	require.Contains(t, s.readAt(20), defect)
	require.Contains(t, s.write(s.lockingRead("k", 20)), defect)
	require.NotContains(t, s.write(s.lockingRead("other", 20)), "broken")
	s.do("restart s3")
	s.do("tick n=5")
	for _, m := range s.machines {
		require.Empty(t, m.node.Quarantined())
		require.Len(t, m.node.BrokenKeys(), 1)
		require.EqualError(t, m.node.BrokenKeys()[0], defect)
	}

	ctx := s.context(s.machine(1), 1, nil)
	s.write(&kvrpcpb.DeleteRangeRequest{Context: ctx, StartKey: []byte("k"), EndKey: []byte("k\x00")})
	require.Empty(t, s.machine(1).node.BrokenKeys())
}

// TestLockOfAbsentKeyIsARead checks that no commit appears below a lock request that found no key.
func TestLockOfAbsentKeyIsARead(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 txn")
	s.pd.timestamps += 100
	lock := s.lockingRead("k", atMillis(0)+100)
	lock.LockOnlyIfExists = true
	s.write(lock)
	require.Greater(t, s.commitInOnePhase("k"), lock.ForUpdateTs)
}

func TestUnsupportedIsolationLevelIsRefused(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 txn")
	const rcCheckTS = 2
	ctx := s.context(s.machine(1), 1, nil)
	ctx.IsolationLevel = rcCheckTS
	require.Contains(t, s.write(&kvrpcpb.GetRequest{Context: ctx, Key: []byte("k")}), "RCCheckTS is not implemented")
}

// TestForcedLockCommitsAboveItsConflict forces the lock of a secondary key after a commit whose timestamp
// PD has not reached. If the transaction got the same timestamp, only its primary key could commit.
func TestForcedLockCommitsAboveItsConflict(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 txn")
	s.readAt(atMillis(0) + 2)
	conflict := s.commitInOnePhase("k")
	allocated := func() uint64 { return atMillis(0) + uint64(s.pd.timestamps) }
	require.Less(t, allocated(), conflict)

	lock := s.lockingRead("k", 10)
	lock.PrimaryLock = []byte("primary")
	lock.WakeUpMode = kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeForceLock
	s.write(lock)
	prewrite := s.longPrewrite("k", 10)
	prewrite.PrimaryLock = lock.PrimaryLock
	prewrite.ForUpdateTs = 10
	prewrite.PessimisticActions = append(prewrite.PessimisticActions, kvrpcpb.PrewriteRequest_DO_PESSIMISTIC_CHECK)
	prewrite.ForUpdateTsConstraints = []*kvrpcpb.PrewriteRequest_ForUpdateTSConstraint{{ExpectedForUpdateTs: conflict}}
	applied := s.appliedWrites()
	s.write(prewrite)
	require.Equal(t, 1, *applied)
	require.GreaterOrEqual(t, allocated(), conflict)
}
