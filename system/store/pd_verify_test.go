package store

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/internal/pdleader"
	"ordeal/world"
)

// atMillis returns the first timestamp of the given millisecond after the fake PD's.
func atMillis(ahead uint64) uint64 { return (fakePDMillis + ahead) << logicalBits }

// readAt sends a transactional read to the first store and returns the printed response.
func (s *script) readAt(ts uint64) string {
	m := s.machine(1)
	s.out.Reset()
	s.send(m, "get", txnRequest(&kvrpcpb.GetRequest{Context: s.context(m, 1, nil), Key: []byte("k"), Version: ts}))
	s.settle()
	return s.out.String()
}

// commitInOnePhase returns the timestamp that the first store chooses for a new key, or 0 if it
// falls back to two phases.
func (s *script) commitInOnePhase(key string) (ts uint64) {
	m := s.machine(1)
	event.On(&s.cfg.Events.TxnApplied, func(e event.TxnApplied) {
		if resp, ok := e.Response.(*kvrpcpb.PrewriteResponse); ok {
			require.Empty(s.t, resp.GetErrors())
			ts = resp.GetOnePcCommitTs()
		}
	})
	s.send(m, "prewrite", txnRequest(&kvrpcpb.PrewriteRequest{
		Context:      s.context(m, 1, nil),
		StartVersion: atMillis(0),
		PrimaryLock:  []byte(key),
		Mutations:    []*kvrpcpb.Mutation{{Key: []byte(key)}},
		TryOnePc:     true,
		MaxCommitTs:  math.MaxUint64,
	}))
	s.settle()
	return ts
}

// servedReads returns a counter of the transactional reads that the stores serve.
func (s *script) servedReads() *int {
	n := new(int)
	event.On(&s.cfg.Events.TxnRead, func(event.TxnRead) { *n++ })
	return n
}

func TestUnallocatedTimestampsAreRejected(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 txn")
	served := s.servedReads()
	for _, ts := range []uint64{atMillis(10), atMillis(1900), math.MaxUint64 - 1} {
		require.Contains(t, s.readAt(ts), "has not been allocated")
		require.Contains(t, s.collectGarbage(ts), "has not been allocated")
	}
	require.Contains(t, s.collectGarbage(atMillis(1)), "has not been allocated", "safe points get no slack")
	require.Zero(t, *served)
	require.Zero(t, s.machine(1).node.peers[1].garbage.safePoint)
	require.Less(t, s.commitInOnePhase("a"), atMillis(1), "rejected reads must not delay commits")

	// Another client has just allocated a timestamp.
	s.do("tick")
	s.pd.timestamps += 100
	s.readAt(atMillis(0) + uint64(s.pd.timestamps))
	s.readAt(math.MaxUint64)
	require.Equal(t, 2, *served)
}

func TestRecentTimestampsNeedNoRequestToPD(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 txn")
	served := s.servedReads()
	s.readAt(atMillis(0) + 2)
	before := s.pd.timestamps
	s.advanceClocks(presumeFor / 4)
	s.readAt(atMillis(uint64(presumeFor.Milliseconds() / 4)))
	require.Equal(t, before, s.pd.timestamps)
	require.Equal(t, 2, *served)
}

func TestReadsContinueWithoutPD(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 txn")
	served := s.servedReads()
	s.do("cut s1 pd")
	require.Empty(t, s.readAt(atMillis(1900)))
	s.do("tick n=5")
	s.readAt(atMillis(1900))
	require.Equal(t, 2, *served, "only the first read waits")
	require.Contains(t, s.collectGarbage(atMillis(1)), "cannot reach PD")
	require.Zero(t, s.commitInOnePhase("a"), "the leader does not know a timestamp above all valid reads")

	s.do("heal")
	s.do("tick n=25")
	ts := s.commitInOnePhase("b")
	require.Greater(t, ts, atMillis(0))
	require.Less(t, ts, atMillis(1), "an unverified read must not delay commits")
}

// writesAt returns each kind of write to the key k of the first store, with ts as one of its
// timestamps and the others long past.
func (s *script) writesAt(ts uint64) []wire.Call {
	const old = 10
	ctx := s.context(s.machine(1), 1, nil)
	key := []byte("k")
	keys := [][]byte{key}
	put := []*kvrpcpb.Mutation{{Key: key}}
	check := []*kvrpcpb.Mutation{{Key: key, Op: kvrpcpb.Op_CheckNotExists}}
	lock := []*kvrpcpb.Mutation{{Key: key, Op: kvrpcpb.Op_PessimisticLock}}
	return []wire.Call{
		&kvrpcpb.PrewriteRequest{Context: ctx, Mutations: put, PrimaryLock: key, StartVersion: ts, TryOnePc: true},
		&kvrpcpb.PrewriteRequest{Context: ctx, Mutations: check, PrimaryLock: key, StartVersion: ts},
		&kvrpcpb.PrewriteRequest{Context: ctx, Mutations: put, PrimaryLock: key, StartVersion: old, MinCommitTs: ts},
		&kvrpcpb.PessimisticLockRequest{Context: ctx, Mutations: lock, PrimaryLock: key, StartVersion: old, ForUpdateTs: ts},
		&kvrpcpb.PessimisticRollbackRequest{Context: ctx, Keys: keys, StartVersion: ts},
		&kvrpcpb.CommitRequest{Context: ctx, Keys: keys, StartVersion: old, CommitVersion: ts},
		&kvrpcpb.BatchRollbackRequest{Context: ctx, Keys: keys, StartVersion: ts},
		&kvrpcpb.ResolveLockRequest{Context: ctx, Keys: keys, TxnInfos: []*kvrpcpb.TxnInfo{{Txn: old, Status: ts}}},
		&kvrpcpb.TxnHeartBeatRequest{Context: ctx, PrimaryLock: key, StartVersion: ts},
		&kvrpcpb.CheckTxnStatusRequest{Context: ctx, PrimaryKey: key, LockTs: ts, RollbackIfNotExist: true},
		&kvrpcpb.CheckSecondaryLocksRequest{Context: ctx, Keys: keys, StartVersion: ts},
	}
}

// write sends a transactional command to the first store and returns the printed response.
func (s *script) write(call wire.Call) string {
	s.out.Reset()
	s.send(s.machine(1), "write", txnRequest(call))
	s.settle()
	return s.out.String()
}

// appliedWrites returns a counter of the transactional commands that the stores apply.
func (s *script) appliedWrites() *int {
	n := new(int)
	event.On(&s.cfg.Events.TxnApplied, func(event.TxnApplied) { *n++ })
	return n
}

func TestFutureWritesAreRejected(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 txn")
	applied := s.appliedWrites()
	bound := s.machine(1).node.recovery.timestampBound()
	year := uint64((365 * 24 * time.Hour).Milliseconds())
	for _, ts := range []uint64{atMillis(1900), atMillis(year), math.MaxUint64} {
		for _, call := range s.writesAt(ts) {
			require.Contains(t, s.write(call), "has not been allocated", "%T{%v}", call, call)
		}
	}
	require.Zero(t, *applied)
	require.Equal(t, bound, s.machine(1).node.recovery.timestampBound(), "a rebuilt PD would start above this bound")
	require.Less(t, s.commitInOnePhase("k"), atMillis(1))
}

// TestInheritedTimestampsAreNotRejected checks that a correct client can commit at a timestamp that
// a store has chosen above a read that it wrongly presumed valid.
func TestInheritedTimestampsAreNotRejected(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 txn")
	s.readAt(atMillis(1900))
	s.advanceClocks(presumeFor)
	lastPresumed := atMillis(uint64((presumeFor+presumeSlack).Milliseconds())+1) - 1
	s.readAt(lastPresumed) // the fake PD's clock never advances
	chosen := s.commitInOnePhase("k")
	require.Greater(t, chosen, lastPresumed)

	applied := s.appliedWrites()
	for _, call := range s.writesAt(chosen + 1) {
		require.Contains(t, s.write(call), "server_is_busy", "%T{%v}", call, call)
	}
	require.Zero(t, *applied)
}

func TestRecentWritesNeedNoRequestToPD(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 txn")
	applied := s.appliedWrites()
	s.readAt(atMillis(1))
	before := s.pd.timestamps
	s.advanceClocks(presumeFor / 4)
	writes := s.writesAt(atMillis(uint64(presumeFor.Milliseconds() / 4)))
	last := len(writes) - 1
	for _, call := range writes[:last] {
		s.write(call)
	}
	require.Equal(t, before, s.pd.timestamps)
	require.Empty(t, s.write(writes[last]), "its response reveals a commit ahead of PD")
	require.Len(t, writes, *applied)
}

// TestRejectedWriteMovesAHibernatingLeader checks that a leader without PD hands over although no request
// reaches its Raft group.
func TestRejectedWriteMovesAHibernatingLeader(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=3 txn hibernate=5 check=0 report=200", "tick n=20", "cut s1 pd")
	require.NotContains(t, s.do("tick n=100"), "leads")
	s.write(s.writesAt(atMillis(1))[0])
	require.Contains(t, s.do("tick n=100"), "s2 leads region 1")
}

func TestOnlyOldWritesContinueWithoutPD(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 txn")
	applied := s.appliedWrites()
	s.do("cut s1 pd")
	unproven := s.writesAt(atMillis(1))
	require.Empty(t, s.write(unproven[0]))
	require.Contains(t, s.do("tick n=5"), "cannot reach PD")
	for _, call := range unproven {
		require.Contains(t, s.write(call), "cannot reach PD", "%T{%v}", call, call)
	}
	require.Zero(t, *applied)

	// The store chooses this commit timestamp if there have been no reads.
	chosen := atMillis(0) + uint64(s.pd.timestamps) + 1
	s.write(&kvrpcpb.CommitRequest{
		Context:       s.context(s.machine(1), 1, nil),
		Keys:          [][]byte{[]byte("k")},
		StartVersion:  atMillis(0),
		CommitVersion: chosen,
	})
	require.Equal(t, 1, *applied)

	s.do("heal", "tick n=25")
	s.write(unproven[0])
	require.Equal(t, 2, *applied)
}

// TestVerificationFollowsLeaderOfPD checks that writes do not wait for the timeout of a request to
// a member of PD that has failed.
func TestVerificationFollowsLeaderOfPD(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 txn")
	applied := s.appliedWrites()
	failed := world.Addr{Node: pdNode + 1}
	finder := &s.machine(1).node.pd.finder
	*finder = pdleader.New([]world.Addr{failed, {Node: pdNode}})
	require.Empty(t, s.write(s.writesAt(atMillis(1))[0]))
	finder.Next(failed)
	s.do("tick")
	require.Equal(t, 1, *applied)
}

// TestReportToRebuiltPD checks that a store reports a bound above the timestamps in its data, even
// if only another store has verified them, and that unverified timestamps do not raise that bound.
func TestReportToRebuiltPD(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=3 txn", "cut s2 pd")
	reported := func(id world.NodeID) uint64 {
		recovery := &s.machine(id).node.recovery
		recovery.state.Checkpoint = &ordealpb.PDCheckpoint{} // the fake PD sends none
		defer func() { recovery.state.Checkpoint = nil }()
		return recovery.checkpointFor(wire.Wrap(&ordealpb.PDRequest{}, &pdpb.PutStoreRequest{})).GetTimestampBound()
	}
	require.NotZero(t, s.commitInOnePhase("a"))
	s.do("tick n=2")
	require.Greater(t, reported(2), uint64(fakePDMillis))

	before := reported(1)
	s.do("cut s1 pd")
	future := atMillis(uint64(time.Hour.Milliseconds()))
	s.readAt(future)
	s.write(s.writesAt(future)[0])
	s.do("tick n=5")
	require.Equal(t, before, reported(1))
}

// TestRebuiltPDExceedsServedReads checks that a store serves a read only if the bound that it would report
// after a power loss covers the timestamp.
func TestRebuiltPDExceedsServedReads(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 txn")
	served := s.servedReads()
	const jump = 3_600_000
	s.do("cut s1 pd")
	s.readAt(atMillis(jump))
	require.Contains(t, s.do("tick n=5"), "cannot reach PD")
	require.Zero(t, *served)

	s.pd.timestamps += jump << logicalBits
	s.do("heal", "tick n=25")
	s.readAt(atMillis(jump))
	require.Equal(t, 1, *served)
	s.do("crash s1", "cut s1 pd", "restart s1")
	require.Greater(t, s.machine(1).node.recovery.timestampBound(), uint64(fakePDMillis+jump))
}
