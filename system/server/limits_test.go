package server_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
)

// undecoded is part of the refusal of a message whose lists were only counted.
const undecoded = "elements in its lists"

func TestLongListsAreRefusedUndecoded(t *testing.T) {
	t.Parallel()
	s := startLoadedStore(t, false /* txn */)
	conn := s.dial()
	pairs := slices.Repeat([]*kvrpcpb.KvPair{{}}, wire.CallElementsMax+1)
	put := &kvrpcpb.RawBatchPutRequest{Context: s.region, Pairs: pairs}

	refusal := &kvrpcpb.RawBatchPutResponse{}
	require.NoError(t, conn.Invoke(t.Context(), "/tikvpb.Tikv/RawBatchPut", put, refusal))
	require.Contains(t, refusal.GetError(), undecoded)
	s.receive(s.open(t.Context(), conn, "BatchCommands", batchOf(put)), 1, func(_ uint64, resp proto.Message) {
		require.Contains(t, resp.(*kvrpcpb.RawBatchPutResponse).GetError(), undecoded)
	})

	pd, err := grpc.NewClient(s.cluster.PDs[0], grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer pd.Close()
	split := &pdpb.SplitRegionsRequest{SplitKeys: make([][]byte, wire.CallElementsMax+1)}
	err = pd.Invoke(t.Context(), "/pdpb.PD/SplitRegions", split, &pdpb.SplitRegionsResponse{})
	require.ErrorContains(t, err, undecoded)
}

// TestLongRawBatches sends many keys of one region in one call, as TiKV's Rust client does.
func TestLongRawBatches(t *testing.T) {
	t.Parallel()
	s := startLoadedStore(t, false /* txn */)
	conn := s.dial()
	var keys [][]byte
	for i := range 5000 {
		keys = append(keys, key(i))
	}
	require.NoError(t, s.kv.Put(t.Context(), keys[len(keys)-1], []byte("last")))

	get := func() []*kvrpcpb.KvPair {
		got := &kvrpcpb.RawBatchGetResponse{}
		req := &kvrpcpb.RawBatchGetRequest{Context: s.region, Keys: keys}
		require.NoError(t, conn.Invoke(t.Context(), "/tikvpb.Tikv/RawBatchGet", req, got))
		require.Nil(t, got.GetRegionError())
		return got.GetPairs()
	}
	found := get()
	require.Len(t, found, 1)
	require.Equal(t, "last", string(found[0].GetValue()))

	deleted := &kvrpcpb.RawBatchDeleteResponse{}
	req := &kvrpcpb.RawBatchDeleteRequest{Context: s.region, Keys: keys}
	require.NoError(t, conn.Invoke(t.Context(), "/tikvpb.Tikv/RawBatchDelete", req, deleted))
	require.Nil(t, deleted.GetRegionError())
	require.Empty(t, deleted.GetError())
	require.Empty(t, get())
}
