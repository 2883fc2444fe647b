package store

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/mvcc"
)

func txnRequest(call proto.Message) *ordealpb.Request {
	return &ordealpb.Request{Body: &ordealpb.Request_Txn{Txn: wire.Wrap(&tikvpb.BatchCommandsRequest_Request{}, call)}}
}

// TestTxnRegionSplitBySize checks that a split never separates the records of one key.
func TestTxnRegionSplitBySize(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 txn split-bytes=2000")
	m := s.machine(1)
	for i := range 20 {
		key := fmt.Appendf(nil, "k%d", i%2)
		start := uint64(10*i + 10)
		ctx := s.context(m, 1, nil)
		s.send(m, "prewrite", txnRequest(&kvrpcpb.PrewriteRequest{
			Context:      ctx,
			StartVersion: start,
			PrimaryLock:  key,
			Mutations:    []*kvrpcpb.Mutation{{Key: key, Value: make([]byte, 100)}},
		}))
		s.send(m, "commit", txnRequest(&kvrpcpb.CommitRequest{
			Context:       ctx,
			StartVersion:  start,
			CommitVersion: start + 5,
			Keys:          [][]byte{key},
		}))
		s.settle()
	}
	s.do("tick n=30")
	peers := m.node.Peers()
	require.Len(t, peers, 2)
	for _, p := range peers {
		if end := p.Region.GetEndKey(); len(end) > 0 {
			require.Equal(t, mvcc.Encode([]byte("k1")), end)
		}
	}
}

// collectGarbage sends a garbage collection request to the first store and returns the printed response.
func (s *script) collectGarbage(safePoint uint64) string {
	m := s.machine(1)
	s.out.Reset()
	s.send(m, "collect", &ordealpb.Request{Body: &ordealpb.Request_Admin{Admin: &ordealpb.AdminRequest{
		Context: s.context(m, 1, nil),
		Body: &ordealpb.AdminRequest_CollectGarbage{CollectGarbage: &ordealpb.CollectGarbageRequest{
			SafePoint:  safePoint,
			LocksUntil: safePoint,
		}},
	}}})
	s.settle()
	return s.out.String()
}

// TestCollectGarbageRequiresQuorum checks that a partitioned leader, which may be missing newer
// locks, does not respond to a garbage collection request.
func TestCollectGarbageRequiresQuorum(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=3 txn")
	require.Contains(t, s.collectGarbage(10), "collect")
	s.do("cut s1")
	require.Empty(t, s.collectGarbage(10))
}

// TestDuplicateCommitAfterGC checks that a duplicate commit whose outcome record was
// garbage collected returns an undetermined result rather than a rollback.
func TestDuplicateCommitAfterGC(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 txn")
	m := s.machine(1)
	key := []byte("k")
	ctx := s.context(m, 1, nil)
	commit := func() string {
		s.out.Reset()
		s.send(m, "commit", txnRequest(&kvrpcpb.CommitRequest{
			Context:       ctx,
			StartVersion:  10,
			CommitVersion: 15,
			Keys:          [][]byte{key},
		}))
		s.settle()
		return s.out.String()
	}
	s.send(m, "prewrite", txnRequest(&kvrpcpb.PrewriteRequest{
		Context:      ctx,
		StartVersion: 10,
		PrimaryLock:  key,
		// The version of a put would stay, and still show the outcome.
		Mutations: []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_Del, Key: key}},
	}))
	s.settle()
	require.Contains(t, commit(), "commit_version=15")
	s.collectGarbage(20)
	require.Contains(t, commit(), "undetermined_result")
}

func TestCostOfTransactionalReads(t *testing.T) {
	t.Parallel()
	for _, call := range []proto.Message{
		&kvrpcpb.ScanRequest{},
		&kvrpcpb.BatchGetRequest{},
		&kvrpcpb.ScanLockRequest{},
	} {
		require.EqualValues(t, 7+scanCost+requestOverhead, requestCost(txnRequest(call), 7), "%T", call)
	}
	require.EqualValues(t, 7+requestOverhead, requestCost(txnRequest(&kvrpcpb.GetRequest{}), 7))
}
