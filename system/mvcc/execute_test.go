package mvcc

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
)

func TestResponsesDoNotRepeatAPrimaryWithoutBound(t *testing.T) {
	t.Parallel()
	const repetitions = 1000
	data := memSnapshot{}
	key := []byte("a")
	mutations := slices.Repeat([]*kvrpcpb.Mutation{{Key: key}}, repetitions)
	for _, call := range []proto.Message{
		&kvrpcpb.PrewriteRequest{Mutations: mutations, StartVersion: 10, PrimaryLock: make([]byte, KeySizeMax)},
		&kvrpcpb.PrewriteRequest{Mutations: mutations, StartVersion: 11},
		&kvrpcpb.PessimisticLockRequest{Mutations: mutations, StartVersion: 11},
		&kvrpcpb.CheckSecondaryLocksRequest{Keys: slices.Repeat([][]byte{key}, repetitions), StartVersion: 10},
	} {
		require.Less(t, proto.Size(execute[proto.Message](t, data, call)), 2*detailBytesMax, "%T", call)
	}
}
