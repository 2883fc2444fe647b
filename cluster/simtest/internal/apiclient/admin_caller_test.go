package apiclient

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
)

func TestIsStaleRequest(t *testing.T) {
	t.Parallel()
	isStale := func(body proto.Message, confVer, version uint64) bool {
		ctx := &kvrpcpb.Context{RegionEpoch: &metapb.RegionEpoch{ConfVer: confVer, Version: version}}
		req := wire.Wrap(&ordealpb.AdminRequest{Context: ctx}, body)
		return isStaleRequest(req, &metapb.RegionEpoch{ConfVer: 2, Version: 2})
	}
	require.True(t, isStale(&ordealpb.MergeRequest{}, 1, 2))
	require.True(t, isStale(&ordealpb.SplitRequest{}, 2, 1))
	require.True(t, isStale(&ordealpb.ChangePeerV2Request{}, 1, 2))
	require.False(t, isStale(&ordealpb.MergeRequest{}, 2, 3), "the peer may have caught up")
	require.False(t, isStale(&ordealpb.ChangePeerRequest{}, 2, 1))
	require.False(t, isStale(&ordealpb.TransferLeaderRequest{}, 1, 1))
}
