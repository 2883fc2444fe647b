package wire_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
)

func TestAppendAroundSkipsOnlyLargeValues(t *testing.T) {
	t.Parallel()
	large := bytes.Repeat([]byte("v"), 100<<10)
	pairs := []*kvrpcpb.KvPair{{Key: []byte("a"), Value: large}, {Key: []byte("b")}, {Value: large, CommitTs: 7}, {}}
	for _, c := range []struct {
		message proto.Message
		skipped int
	}{
		{&kvrpcpb.RawGetResponse{Value: large, Error: "e", NotFound: true}, 1},
		{&kvrpcpb.RawGetResponse{Value: []byte("v")}, 0},
		{&kvrpcpb.RawScanResponse{Kvs: pairs, RegionError: region.ServerIsBusy("busy")}, 2},
		{&kvrpcpb.RawBatchGetResponse{Pairs: pairs}, 0},
	} {
		var parts [][]byte
		rest := wire.AppendAround(nil, c.message, func(before, value []byte) []byte {
			require.Same(t, &large[0], &value[0])
			parts = append(parts, before, value)
			return before[len(before):]
		})
		require.Len(t, parts, 2*c.skipped)
		encoded, got := slices.Concat(append(parts, rest)...), c.message.ProtoReflect().New().Interface()
		require.Len(t, encoded, wire.Size(c.message))
		require.NoError(t, proto.Unmarshal(encoded, got))
		require.True(t, proto.Equal(c.message, got))
	}
}
