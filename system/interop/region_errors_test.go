package interop

import (
	"context"
	"encoding/hex"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"github.com/tikv/client-go/v2/rawkv"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// TestStoresReturnTiKVRegionErrors sends requests with a wrong region, epoch, peer or store, and
// checks the region errors using TiKV's protobuf types.
func TestStoresReturnTiKVRegionErrors(t *testing.T) {
	t.Parallel()
	border := []byte("refused/m")
	split := map[string]any{"name": "split-region", "policy": "usekey", "keys": []string{hex.EncodeToString(border)}}
	for _, row := range []struct {
		name string
		// change makes a valid request invalid.
		change func(*kvrpcpb.RawPutRequest)
		// toFollower sends the request to a follower.
		toFollower bool
		want       func(*errorpb.Error) bool
	}{
		{
			name:       "not leader",
			change:     func(*kvrpcpb.RawPutRequest) {},
			toFollower: true,
			want: func(e *errorpb.Error) bool {
				return e.GetNotLeader().GetLeader().GetStoreId() > 0
			},
		},
		{
			name:       "stale epoch",
			change:     func(r *kvrpcpb.RawPutRequest) { r.Context.RegionEpoch.Version-- },
			toFollower: false,
			want: func(e *errorpb.Error) bool {
				return len(e.GetEpochNotMatch().GetCurrentRegions()) > 0
			},
		},
		{
			name:       "unknown region",
			change:     func(r *kvrpcpb.RawPutRequest) { r.Context.RegionId = 1 << 40 },
			toFollower: false,
			want: func(e *errorpb.Error) bool {
				return e.GetRegionNotFound().GetRegionId() == 1<<40
			},
		},
		{
			name:       "key of another region",
			change:     func(r *kvrpcpb.RawPutRequest) { r.Key = border },
			toFollower: false,
			want: func(e *errorpb.Error) bool {
				return string(e.GetKeyNotInRegion().GetKey()) == string(border)
			},
		},
		{
			name:       "different store",
			change:     func(r *kvrpcpb.RawPutRequest) { r.Context.Peer.StoreId = 77 },
			toFollower: false,
			want: func(e *errorpb.Error) bool {
				return e.GetStoreNotMatch().GetRequestStoreId() == 77
			},
		},
		{
			name:       "peer mismatch",
			change:     func(r *kvrpcpb.RawPutRequest) { r.Context.Peer.Id = 1 << 40 },
			toFollower: false,
			want: func(e *errorpb.Error) bool {
				return e.GetMismatchPeerId().GetRequestPeerId() == 1<<40
			},
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			// Retry, since concurrent tests split, merge and move regions, which causes other
			// errors.
			require.Eventually(t, func() bool {
				_ = running.addOperator(split) // fails if the split key is already a region boundary
				resp, err := badPut(t, row.change, row.toFollower)
				return err == nil && row.want(resp.GetRegionError())
			}, opTimeout, 10*time.Millisecond)
		})
	}
}

// badPut applies change to a put of refused/a, and sends it to the region's leader or to a
// follower.
func badPut(t *testing.T, change func(*kvrpcpb.RawPutRequest), toFollower bool) (*kvrpcpb.RawPutResponse, error) {
	var r region
	key := []byte("refused/a")
	path := "region/key/" + hex.EncodeToString(key) + "?format=hex"
	if err := running.http("GET", path, nil, &r); err != nil || r.Leader == nil {
		return nil, err
	}
	to := *r.Leader
	if toFollower {
		for _, p := range r.Peers {
			if p != *r.Leader {
				to = p
			}
		}
	}
	req := &kvrpcpb.RawPutRequest{
		Key:   key,
		Value: []byte("1"),
		Context: &kvrpcpb.Context{
			RegionId:    r.ID,
			RegionEpoch: &metapb.RegionEpoch{ConfVer: r.Epoch.ConfVer, Version: r.Epoch.Version},
			Peer:        &metapb.Peer{Id: to.ID, StoreId: to.StoreID},
		},
	}
	change(req)
	conn, err := grpc.NewClient(running.stores[to.StoreID-1], grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	return tikvpb.NewTikvClient(conn).RawPut(t.Context(), req)
}

// TestClientHandlesEveryRegionError replaces the response to a successful put with each region
// error that a store can return, and checks how TiKV's client handles it.
func TestClientHandlesEveryRegionError(t *testing.T) {
	t.Parallel()
	peer := &metapb.Peer{Id: 1 << 40, StoreId: 1 << 40}
	for _, row := range []struct {
		name string
		err  *errorpb.Error
		// within is the time limit for the client. refused is the expected error if the client
		// gives up.
		within  time.Duration
		refused string
	}{
		{
			name:    "not leader",
			err:     &errorpb.Error{NotLeader: &errorpb.NotLeader{RegionId: 1}},
			within:  fastRetryLimit,
			refused: "",
		},
		{
			name:    "not leader, unknown peer",
			err:     &errorpb.Error{NotLeader: &errorpb.NotLeader{RegionId: 1, Leader: peer}},
			within:  fastRetryLimit,
			refused: "",
		},
		{
			name:    "region not found",
			err:     &errorpb.Error{RegionNotFound: &errorpb.RegionNotFound{RegionId: 1}},
			within:  fastRetryLimit,
			refused: "",
		},
		{
			name:    "key not in region",
			err:     &errorpb.Error{KeyNotInRegion: &errorpb.KeyNotInRegion{RegionId: 1}},
			within:  fastRetryLimit,
			refused: "",
		},
		{
			name:    "epoch not match",
			err:     &errorpb.Error{EpochNotMatch: &errorpb.EpochNotMatch{}},
			within:  fastRetryLimit,
			refused: "",
		},
		{
			name:    "server is busy",
			err:     &errorpb.Error{ServerIsBusy: &errorpb.ServerIsBusy{Reason: "test"}},
			within:  slowRetryLimit,
			refused: "",
		},
		{
			name:    "stale command",
			err:     &errorpb.Error{StaleCommand: &errorpb.StaleCommand{}},
			within:  fastRetryLimit,
			refused: "",
		},
		{
			name:    "store not match",
			err:     &errorpb.Error{StoreNotMatch: &errorpb.StoreNotMatch{RequestStoreId: 1}},
			within:  fastRetryLimit,
			refused: "",
		},
		{
			name:    "entry too large",
			err:     &errorpb.Error{RaftEntryTooLarge: &errorpb.RaftEntryTooLarge{RegionId: 1}},
			within:  fastRetryLimit,
			refused: "raft_entry_too_large",
		},
		{
			name:    "read index not ready",
			err:     &errorpb.Error{ReadIndexNotReady: &errorpb.ReadIndexNotReady{RegionId: 1}},
			within:  fastRetryLimit,
			refused: "",
		},
		{
			name:    "merging",
			err:     &errorpb.Error{ProposalInMergingMode: &errorpb.ProposalInMergingMode{RegionId: 1}},
			within:  fastRetryLimit,
			refused: "",
		},
		{
			name:    "region not initialized",
			err:     &errorpb.Error{RegionNotInitialized: &errorpb.RegionNotInitialized{RegionId: 1}},
			within:  fastRetryLimit,
			refused: "",
		},
		{
			name:    "disk full",
			err:     &errorpb.Error{DiskFull: &errorpb.DiskFull{StoreId: []uint64{1}}},
			within:  slowRetryLimit,
			refused: "",
		},
		{
			name:    "peer mismatch",
			err:     &errorpb.Error{MismatchPeerId: &errorpb.MismatchPeerId{RequestPeerId: 1}},
			within:  fastRetryLimit,
			refused: "",
		},
		{
			name:    "undetermined result",
			err:     &errorpb.Error{UndeterminedResult: &errorpb.UndeterminedResult{}},
			within:  fastRetryLimit,
			refused: "",
		},
		{name: "message only", err: &errorpb.Error{Message: "test"}, within: fastRetryLimit, refused: ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			var next atomic.Pointer[errorpb.Error]
			c := connect(t, rawkv.WithGRPCDialOptions(grpc.WithChainStreamInterceptor(injectRegionError(&next))))
			ctx, cancel := context.WithTimeout(t.Context(), opTimeout)
			defer cancel()
			key := []byte("refusals/" + row.name)
			require.NoError(t, c.Put(ctx, key, []byte("1"))) // connect and fill the region cache

			next.Store(row.err)
			begin := time.Now()
			err := c.Put(ctx, key, []byte("2"))
			require.Nil(t, next.Load(), "the error was not injected")
			if row.refused != "" {
				require.ErrorContains(t, err, row.refused)
				return
			}
			require.NoError(t, err)
			require.Less(t, time.Since(begin), row.within)
			got, err := c.Get(ctx, key)
			require.NoError(t, err)
			require.Equal(t, "2", string(got))
		})
	}
}

// The client retries most calls within milliseconds, and backs off for up to 2 s after some errors.
// These limits allow for a loaded machine.
const fastRetryLimit, slowRetryLimit = 5 * time.Second, 15 * time.Second

// injectRegionError returns an interceptor that replaces the next put response with the error in next.
func injectRegionError(next *atomic.Pointer[errorpb.Error]) grpc.StreamClientInterceptor {
	return func(
		ctx context.Context, d *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer,
		opts ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		s, err := open(ctx, d, cc, method, opts...)
		return &errorInjectingStream{ClientStream: s, next: next}, err
	}
}

// errorInjectingStream moves the error in next, if any, into the next put response that has no
// region error.
type errorInjectingStream struct {
	grpc.ClientStream
	next *atomic.Pointer[errorpb.Error]
}

func (r *errorInjectingStream) RecvMsg(m any) error {
	err := r.ClientStream.RecvMsg(m)
	batch, ok := m.(*tikvpb.BatchCommandsResponse)
	if err != nil || !ok {
		return err
	}
	for _, one := range batch.Responses {
		if put := one.GetRawPut(); put != nil && put.RegionError == nil { // keep a real region error
			put.RegionError = r.next.Swap(nil)
		}
	}
	return nil
}
