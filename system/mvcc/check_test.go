package mvcc

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
)

func TestCheck(t *testing.T) {
	t.Parallel()
	key := [][]byte{[]byte("a")}
	require.NoError(t, Check(&kvrpcpb.CommitRequest{Keys: key}))
	for want, call := range map[string]proto.Message{
		"no transactional call":        &kvrpcpb.RawBatchGetRequest{Keys: key},
		"want a key at least":          &kvrpcpb.CommitRequest{},
		"want 1 to":                    &kvrpcpb.GetRequest{},
		"want one for each":            &kvrpcpb.PrewriteRequest{Mutations: []*kvrpcpb.Mutation{{Key: key[0]}}, ForUpdateTs: 1},
		"mutations of kind 9":          &kvrpcpb.PrewriteRequest{Mutations: []*kvrpcpb.Mutation{{Key: key[0], Op: 9}}},
		"locks of kind 8":              &kvrpcpb.PessimisticLockRequest{Mutations: []*kvrpcpb.Mutation{{Key: key[0], Op: 8}}},
		"the primary key has 5000 B":   &kvrpcpb.PrewriteRequest{PrimaryLock: make([]byte, 5000), Mutations: []*kvrpcpb.Mutation{{Key: key[0]}}},
		"the call has 16385 keys":      &kvrpcpb.CommitRequest{Keys: slices.Repeat(key, keysMax+1)},
		"the call has 1 keys and 9437": &kvrpcpb.PrewriteRequest{Mutations: []*kvrpcpb.Mutation{{Key: key[0], Value: make([]byte, 9<<20)}}},
		"the value has 1048577 B":      &kvrpcpb.PrewriteRequest{Mutations: []*kvrpcpb.Mutation{{Key: key[0], Value: make([]byte, 1<<20+1)}}},
	} {
		require.ErrorContains(t, Check(call), want)
	}
	require.Error(t, Check(nil), "a call of a kind that is not known")
}
