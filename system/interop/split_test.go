package interop

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// TestPDSplitsRegions checks the SplitRegions call that TiKV's tools make before loading data.
func TestPDSplitsRegions(t *testing.T) {
	t.Parallel()
	conn, err := grpc.NewClient(running.pdMembers[0], grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	pdMember := pdpb.NewPDClient(conn)
	keys := [][]byte{[]byte("split/2"), []byte("split/1"), []byte("split/3")}
	req := &pdpb.SplitRegionsRequest{SplitKeys: keys}

	resp, err := pdMember.SplitRegions(t.Context(), req)
	require.NoError(t, err)
	require.EqualValues(t, 100, resp.GetFinishedPercentage())
	require.Len(t, resp.GetRegionsId(), len(keys))
	for i, key := range keys {
		got, err := pdMember.GetRegionByID(t.Context(), &pdpb.GetRegionByIDRequest{RegionId: resp.GetRegionsId()[i]})
		require.NoError(t, err)
		require.Equal(t, string(key), string(got.GetRegion().GetStartKey()))
	}

	resp, err = pdMember.SplitRegions(t.Context(), req)
	require.NoError(t, err)
	require.EqualValues(t, 100, resp.GetFinishedPercentage(), "repeating a completed split must succeed")
	require.Empty(t, resp.GetRegionsId())
}

// TestClientSplitsAtManyKeys checks a split of one region at more keys than fit in one log entry.
func TestClientSplitsAtManyKeys(t *testing.T) {
	t.Parallel()
	client := startTxnCluster(t)
	var keys [][]byte
	for _, i := range rand.Perm(130) {
		keys = append(keys, fmt.Appendf(nil, "k%03d", i))
	}
	ids, err := client.SplitRegions(t.Context(), keys, false /* scatter */, nil)
	require.NoError(t, err)
	require.NotEmpty(t, ids)
	for _, key := range keys {
		require.Eventually(t, func() bool {
			r, err := client.GetPDClient().GetRegion(t.Context(), key)
			return err == nil && r != nil && bytes.Equal(r.Meta.GetStartKey(), key)
		}, time.Minute, 10*time.Millisecond, "no region starts at %s", key)
	}
}

// TestClientScattersRegions checks the calls with which a bulk loader prepares its regions.
func TestClientScattersRegions(t *testing.T) {
	t.Parallel()
	client := startTxnCluster(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ids, err := client.SplitRegions(ctx, smallKeys("k", 4), true /* scatter */, nil)
	require.NoError(t, err)
	require.Len(t, ids, 4)
	for _, id := range ids {
		require.NoError(t, client.WaitScatterRegionFinish(ctx, id, 0))
	}

	// A random placement may equal the current one, and then needs no operator.
	for started := false; !started; {
		_, err := client.GetPDClient().ScatterRegions(ctx, ids[:1])
		require.NoError(t, err)
		operator, err := client.GetPDClient().GetOperator(ctx, ids[0])
		require.NoError(t, err)
		started = string(operator.GetDesc()) == "scatter-region"
	}
	require.NoError(t, client.WaitScatterRegionFinish(ctx, ids[0], 0))
}
