package mvcc

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
)

// The highest timestamps at which a leader has served a read.
const (
	// unknownRead is that of a new leader, which must decline to choose a commit timestamp.
	unknownRead = 0
	firstRead   = 10
	laterRead   = 20
)

// fastPrewrite prewrites keys for transaction 5, whose primary is a, on a leader that has read at
// maxTS.
func fastPrewrite(
	t *testing.T, data memSnapshot, onePhase bool, maxTS uint64, keys ...string,
) *kvrpcpb.PrewriteResponse {
	req := &kvrpcpb.PrewriteRequest{
		PrimaryLock:    []byte("a"),
		StartVersion:   5,
		LockTtl:        1,
		TryOnePc:       onePhase,
		UseAsyncCommit: true,
		Secondaries:    [][]byte{[]byte("b")},
	}
	for _, k := range keys {
		req.Mutations = append(req.Mutations, &kvrpcpb.Mutation{Key: []byte(k), Value: []byte("v")})
	}
	ChooseAbove(req, maxTS)
	return execute[*kvrpcpb.PrewriteResponse](t, data, req)
}

func TestOnePhaseCommitIsIdempotent(t *testing.T) {
	t.Parallel()
	data := memSnapshot{}
	first := fastPrewrite(t, data, true /* onePhase */, firstRead, "a", "b")
	require.EqualValues(t, firstRead+1, first.GetOnePcCommitTs())

	retry := fastPrewrite(t, data, true /* onePhase */, laterRead, "a", "b")
	require.EqualValues(t, firstRead+1, retry.GetOnePcCommitTs())

	retryAfterSplit := fastPrewrite(t, data, false /* onePhase */, unknownRead, "b")
	require.EqualValues(t, firstRead+1, retryAfterSplit.GetMinCommitTs())
}

func TestDeclinedCommitStaysDeclined(t *testing.T) {
	t.Parallel()
	data := memSnapshot{}
	for _, maxTS := range []uint64{unknownRead, firstRead} {
		resp := fastPrewrite(t, data, true /* onePhase */, maxTS, "a", "b")
		require.Empty(t, resp.GetErrors())
		require.Zero(t, resp.GetOnePcCommitTs())
		require.Zero(t, resp.GetMinCommitTs())
	}
}

func TestAsyncCommitIsDecidedByAllKeys(t *testing.T) {
	t.Parallel()
	data := memSnapshot{}
	first := fastPrewrite(t, data, false /* onePhase */, firstRead, "a")
	require.EqualValues(t, firstRead+1, first.GetMinCommitTs())
	retry := fastPrewrite(t, data, false /* onePhase */, unknownRead, "a")
	require.EqualValues(t, firstRead+1, retry.GetMinCommitTs(), "a new leader must not decline a retry")

	status := execute[*kvrpcpb.CheckTxnStatusResponse](t, data, &kvrpcpb.CheckTxnStatusRequest{
		PrimaryKey:    []byte("a"),
		LockTs:        5,
		CallerStartTs: 20,
		CurrentTs:     latestTS,
	})
	require.Equal(t, kvrpcpb.Action_NoAction, status.GetAction(), "the expired lock is neither pushed nor rolled back")

	check := &kvrpcpb.CheckSecondaryLocksRequest{StartVersion: 5, Keys: status.GetLockInfo().GetSecondaries()}
	require.Empty(t, execute[*kvrpcpb.CheckSecondaryLocksResponse](t, data, check).GetLocks())
	require.NotEmpty(t, fastPrewrite(t, data, false /* onePhase */, 10, "b").GetErrors(),
		"a late prewrite must not complete the transaction")
}

func TestDeclinedLockKeepsTheClientsBound(t *testing.T) {
	t.Parallel()
	data := memSnapshot{}
	req := &kvrpcpb.PrewriteRequest{
		PrimaryLock:    []byte("p"),
		StartVersion:   5,
		MinCommitTs:    6,
		MaxCommitTs:    50,
		UseAsyncCommit: true,
		Mutations:      []*kvrpcpb.Mutation{{Key: []byte("a"), Value: []byte("v")}},
	}
	ChooseAbove(req, 1000) // a client has read in the future
	require.Zero(t, execute[*kvrpcpb.PrewriteResponse](t, data, req).GetMinCommitTs())
	commit := &kvrpcpb.CommitRequest{StartVersion: 5, CommitVersion: 7, Keys: [][]byte{[]byte("a")}}
	require.Nil(t, execute[*kvrpcpb.CommitResponse](t, data, commit).GetError())
}

func TestOnePhaseCommitWritesARepeatedKeyOnce(t *testing.T) {
	t.Parallel()
	_, writes, err := Execute(memSnapshot{}, Layout{}, &kvrpcpb.PrewriteRequest{
		PrimaryLock:  []byte("a"),
		StartVersion: 5,
		TryOnePc:     true,
		Mutations: []*kvrpcpb.Mutation{
			{Key: []byte("a"), Value: []byte("v")},
			{Key: []byte("a"), Op: kvrpcpb.Op_Lock},
		},
	})
	require.NoError(t, err)
	require.Len(t, writes, 2, "a state and an outcome, but no version")
}

func TestSecondariesAreValidated(t *testing.T) {
	t.Parallel()
	require.ErrorContains(t, Check(&kvrpcpb.PrewriteRequest{
		PrimaryLock:    []byte("a"),
		UseAsyncCommit: true,
		Secondaries:    [][]byte{{}},
		Mutations:      []*kvrpcpb.Mutation{{Key: []byte("a")}},
	}), "secondaries: invalid key size")
}
