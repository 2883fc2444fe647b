package interop

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/meta_storagepb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"github.com/tikv/client-go/v2/rawkv"
	"github.com/tikv/pd/client/opt"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// TestQueryRegionDiscovery checks region lookup through QueryRegion, which clients from 2026 on
// require. The test enables it in the older pinned client.
func TestQueryRegionDiscovery(t *testing.T) {
	t.Parallel()
	c := connect(t, rawkv.WithPDOptions(opt.WithEnableRouterClient(true)))
	exerciseRawCalls(t, c, "stream/")
}

// TestQueryRegion checks that one QueryRegion request can look up regions by key, by previous key
// and by ID, and that a stream serves more than one request.
func TestQueryRegion(t *testing.T) {
	t.Parallel()
	conn := dial(t)
	all, err := running.regions()
	require.NoError(t, err)
	stream, err := pdpb.NewPDClient(conn).QueryRegion(t.Context())
	require.NoError(t, err)
	lastID := all[len(all)-1].ID
	const unknownID uint64 = 1 << 50
	for range 2 {
		require.NoError(t, stream.Send(&pdpb.QueryRegionRequest{
			// The empty key is in the first region. "~" and "~~" are near the end of the key space,
			// with no region boundary between them.
			Keys:     [][]byte{[]byte("~"), nil, []byte("~~")},
			PrevKeys: [][]byte{nil},
			Ids:      []uint64{lastID, unknownID},
		}))
		got, err := stream.Recv()
		require.NoError(t, err)
		require.Nil(t, got.GetHeader().GetError())
		require.NotZero(t, got.GetHeader().GetClusterId())

		// KeyIdMap holds the region ID of each key, in request order.
		require.Len(t, got.GetKeyIdMap(), 3)
		require.Equal(t, got.GetKeyIdMap()[0], got.GetKeyIdMap()[2], `"~" and "~~" must be in the same region`)
		require.Equal(t, []uint64{0}, got.GetPrevKeyIdMap(), "the first region must have no predecessor")
		emptyKeyRegionID := got.GetKeyIdMap()[1]
		first := got.GetRegionsById()[emptyKeyRegionID]
		require.Empty(t, first.GetRegion().GetStartKey())
		require.NotZero(t, first.GetLeader().GetStoreId())
		require.NotContains(t, got.GetRegionsById(), unknownID)
	}
}

// TestEmbeddedEtcdServices checks the etcd member list and metadata storage that newer clients
// query on PD's port.
func TestEmbeddedEtcdServices(t *testing.T) {
	t.Parallel()
	etcd, err := clientv3.New(clientv3.Config{Endpoints: running.pdMembers, DialTimeout: opTimeout})
	require.NoError(t, err)
	defer etcd.Close()
	require.NoError(t, etcd.Sync(t.Context()), "Sync must return the member addresses")
	require.ElementsMatch(t, urls(running.pdMembers), etcd.Endpoints())

	got, err := meta_storagepb.NewMetaStorageClient(dial(t)).Get(t.Context(),
		&meta_storagepb.GetRequest{Key: []byte("a")})
	require.NoError(t, err)
	require.Empty(t, got.GetKvs())
}

func urls(addrs []string) (all []string) {
	for _, a := range addrs {
		all = append(all, "http://"+a)
	}
	return all
}

// dial connects to the first PD member for the duration of the test.
func dial(t *testing.T) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient(running.pdMembers[0], grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, conn.Close()) })
	return conn
}
