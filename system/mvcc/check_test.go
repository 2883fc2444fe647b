package mvcc

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
)

// TestCheck checks that malformed and oversized requests are rejected. The table is keyed by a
// substring of the expected error.
func TestCheck(t *testing.T) {
	t.Parallel()
	key := [][]byte{[]byte("a")}
	require.NoError(t, Check(&kvrpcpb.CommitRequest{Keys: key, StartVersion: 1, CommitVersion: 2}))
	for want, call := range map[string]proto.Message{
		"not a transactional request": &kvrpcpb.RawBatchGetRequest{Keys: key},
		"want at least one key":       &kvrpcpb.CommitRequest{},
		"want 1 to":                   &kvrpcpb.GetRequest{},
		"want one per mutation": &kvrpcpb.PrewriteRequest{
			Mutations:   []*kvrpcpb.Mutation{{Key: key[0]}},
			ForUpdateTs: 1,
		},
		"unsupported mutation type 9": &kvrpcpb.PrewriteRequest{
			Mutations: []*kvrpcpb.Mutation{{Key: key[0], Op: 9}},
		},
		"unsupported lock type 8": &kvrpcpb.PessimisticLockRequest{
			Mutations: []*kvrpcpb.Mutation{{Key: key[0], Op: 8}},
		},
		"primary key too large: 5000 B": &kvrpcpb.PrewriteRequest{
			PrimaryLock: make([]byte, 5000),
			Mutations:   []*kvrpcpb.Mutation{{Key: key[0]}},
		},
		"copies of the primary key": &kvrpcpb.PessimisticLockRequest{
			PrimaryLock: make([]byte, 257),
			Mutations:   slices.Repeat([]*kvrpcpb.Mutation{{Key: key[0]}}, KeysMax),
		},
		"request too large: 16385 keys": &kvrpcpb.CommitRequest{Keys: slices.Repeat(key, KeysMax+1)},
		"request too large: 1 keys and 9437": &kvrpcpb.PrewriteRequest{
			Mutations: []*kvrpcpb.Mutation{{Key: key[0], Value: make([]byte, 9<<20)}},
		},
		"TTL too large: 35184372088833": &kvrpcpb.TxnHeartBeatRequest{PrimaryLock: key[0], AdviseLockTtl: lockTTLMax + 1},
		"TTL too large: 18446744073709": &kvrpcpb.PrewriteRequest{
			PrimaryLock: key[0],
			Mutations:   []*kvrpcpb.Mutation{{Key: key[0]}},
			LockTtl:     latestTS,
		},
		// The error reports the size of the value, which is one byte over 1 MiB.
		"1048577": &kvrpcpb.PrewriteRequest{
			Mutations: []*kvrpcpb.Mutation{{Key: key[0], Value: make([]byte, 1<<20+1)}},
		},
	} {
		require.ErrorContains(t, Check(call), want)
	}
	require.Error(t, Check(nil), "unknown request type")
}

func TestCheckRejectsMeaninglessCommands(t *testing.T) {
	t.Parallel()
	a, b := []byte("a"), []byte("b")
	require.ErrorContains(t, Check(&kvrpcpb.PrewriteRequest{Mutations: []*kvrpcpb.Mutation{{Key: a}}}), "primary key")
	require.ErrorContains(t, Check(&kvrpcpb.CommitRequest{Keys: [][]byte{a}, StartVersion: 5}), "not after the start")
	require.ErrorContains(t, Check(&kvrpcpb.DeleteRangeRequest{StartKey: b, EndKey: a}), "is empty")
}
