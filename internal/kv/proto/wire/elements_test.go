package wire_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
)

func TestCheckElements(t *testing.T) {
	t.Parallel()
	const limit = 100
	for name, withElements := range map[string]func(n int) proto.Message{
		"keys": func(n int) proto.Message { return &kvrpcpb.RawBatchGetRequest{Keys: make([][]byte, n)} },
		"messages": func(n int) proto.Message {
			return &kvrpcpb.RawBatchPutRequest{Pairs: slices.Repeat([]*kvrpcpb.KvPair{{Key: []byte("a")}}, n)}
		},
		"packed numbers": func(n int) proto.Message {
			return &kvrpcpb.GetRequest{Context: &kvrpcpb.Context{ResolvedLocks: slices.Repeat([]uint64{1 << 40}, n)}}
		},
		"nested": func(n int) proto.Message {
			return &pdpb.RegionHeartbeatRequest{Region: &metapb.Region{Peers: slices.Repeat([]*metapb.Peer{{}}, n)}}
		},
	} {
		m := withElements(limit - 1)
		require.NoError(t, wire.CheckElements(wire.Marshal(m), m, limit), name)
		require.ErrorContains(t, wire.CheckElements(wire.Marshal(withElements(limit+1)), m, limit), "more than 100", name)
	}

	large := &kvrpcpb.RawPutRequest{Value: make([]byte, 10*limit)}
	require.NoError(t, wire.CheckElements(wire.Marshal(large), large, limit))
	repeated := bytes.Repeat(wire.Marshal(&kvrpcpb.RawPutRequest{Context: &kvrpcpb.Context{}}), 2*limit)
	require.Error(t, wire.CheckElements(repeated, large, limit), "a field that is no list, many times")
}
