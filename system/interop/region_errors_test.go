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
		{"not leader", func(*kvrpcpb.RawPutRequest) {}, true, func(e *errorpb.Error) bool {
			return e.GetNotLeader().GetLeader().GetStoreId() > 0
		}},
		{"stale epoch", func(r *kvrpcpb.RawPutRequest) { r.Context.RegionEpoch.Version-- }, false, func(e *errorpb.Error) bool {
			return len(e.GetEpochNotMatch().GetCurrentRegions()) > 0
		}},
		{"unknown region", func(r *kvrpcpb.RawPutRequest) { r.Context.RegionId = 1 << 40 }, false, func(e *errorpb.Error) bool {
			return e.GetRegionNotFound().GetRegionId() == 1<<40
		}},
		{"key of another region", func(r *kvrpcpb.RawPutRequest) { r.Key = border }, false, func(e *errorpb.Error) bool {
			return string(e.GetKeyNotInRegion().GetKey()) == string(border)
		}},
		{"different store", func(r *kvrpcpb.RawPutRequest) { r.Context.Peer.StoreId = 77 }, false, func(e *errorpb.Error) bool {
			return e.GetStoreNotMatch().GetRequestStoreId() == 77
		}},
		{"peer mismatch", func(r *kvrpcpb.RawPutRequest) { r.Context.Peer.Id = 1 << 40 }, false, func(e *errorpb.Error) bool {
			return e.GetMismatchPeerId().GetRequestPeerId() == 1<<40
		}},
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
	if err := running.http("GET", "region/key/"+hex.EncodeToString(key)+"?format=hex", nil, &r); err != nil || r.Leader == nil {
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
	req := &kvrpcpb.RawPutRequest{Key: key, Value: []byte("1"), Context: &kvrpcpb.Context{
		RegionId: r.ID, RegionEpoch: &metapb.RegionEpoch{ConfVer: r.Epoch.ConfVer, Version: r.Epoch.Version},
		Peer: &metapb.Peer{Id: to.ID, StoreId: to.StoreID},
	}}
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
		{"not leader", &errorpb.Error{NotLeader: &errorpb.NotLeader{RegionId: 1}}, fastRetryLimit, ""},
		{"not leader, unknown peer", &errorpb.Error{NotLeader: &errorpb.NotLeader{RegionId: 1, Leader: peer}}, fastRetryLimit, ""},
		{"region not found", &errorpb.Error{RegionNotFound: &errorpb.RegionNotFound{RegionId: 1}}, fastRetryLimit, ""},
		{"key not in region", &errorpb.Error{KeyNotInRegion: &errorpb.KeyNotInRegion{RegionId: 1}}, fastRetryLimit, ""},
		{"epoch not match", &errorpb.Error{EpochNotMatch: &errorpb.EpochNotMatch{}}, fastRetryLimit, ""},
		{"server is busy", &errorpb.Error{ServerIsBusy: &errorpb.ServerIsBusy{Reason: "test"}}, slowRetryLimit, ""},
		{"stale command", &errorpb.Error{StaleCommand: &errorpb.StaleCommand{}}, fastRetryLimit, ""},
		{"store not match", &errorpb.Error{StoreNotMatch: &errorpb.StoreNotMatch{RequestStoreId: 1}}, fastRetryLimit, ""},
		{"entry too large", &errorpb.Error{RaftEntryTooLarge: &errorpb.RaftEntryTooLarge{RegionId: 1}}, fastRetryLimit, "raft_entry_too_large"},
		{"read index not ready", &errorpb.Error{ReadIndexNotReady: &errorpb.ReadIndexNotReady{RegionId: 1}}, fastRetryLimit, ""},
		{"merging", &errorpb.Error{ProposalInMergingMode: &errorpb.ProposalInMergingMode{RegionId: 1}}, fastRetryLimit, ""},
		{"region not initialized", &errorpb.Error{RegionNotInitialized: &errorpb.RegionNotInitialized{RegionId: 1}}, fastRetryLimit, ""},
		{"disk full", &errorpb.Error{DiskFull: &errorpb.DiskFull{StoreId: []uint64{1}}}, slowRetryLimit, ""},
		{"peer mismatch", &errorpb.Error{MismatchPeerId: &errorpb.MismatchPeerId{RequestPeerId: 1}}, fastRetryLimit, ""},
		{"undetermined result", &errorpb.Error{UndeterminedResult: &errorpb.UndeterminedResult{}}, fastRetryLimit, ""},
		{"message only", &errorpb.Error{Message: "test"}, fastRetryLimit, ""},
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
	return func(ctx context.Context, d *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
		s, err := open(ctx, d, cc, method, opts...)
		return &errorInjectingStream{ClientStream: s, next: next}, err
	}
}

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
