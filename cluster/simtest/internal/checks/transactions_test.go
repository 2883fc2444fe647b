package checks

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
)

func TestIsExpiredCallRefused(t *testing.T) {
	t.Parallel()
	isRefused := func(call wire.Call, body proto.Message) bool {
		txn := wire.Wrap(&tikvpb.BatchCommandsResponse_Response{}, body)
		return isExpiredCallRefused(call, wire.Wrap(&ordealpb.Response{}, txn))
	}
	for _, call := range expiredCalls(nil, []byte("k"), 1) {
		require.False(t, isRefused(call, wire.KindOf(call).Response.New().Interface()), "%T", call)
		require.True(t, isRefused(call, wire.Reject(call, region.StaleCommand(), "")), "%T", call)
	}
	keyErr := &kvrpcpb.KeyError{}
	require.True(t, isRefused(&kvrpcpb.GetRequest{}, &kvrpcpb.GetResponse{Error: keyErr}))
	require.False(t, isRefused(&kvrpcpb.CommitRequest{}, &kvrpcpb.CommitResponse{Error: keyErr}))
}
