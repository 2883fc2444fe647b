package server_test

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"ordeal/cluster"
	"ordeal/cluster/clustertest"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/server"
)

// The tests with the tag long send the same floods, at full size, to processes with limited memory.

// poolUsage returns the use of the pool with a name.
func poolUsage(s *server.Server, name string) server.PoolUsage {
	for _, pool := range s.BudgetUsage().Pools {
		if pool.Name == name {
			return pool
		}
	}
	panic("unknown pool " + name)
}

func awaitIdle(t *testing.T, s *server.Server, after string) {
	require.Eventually(t, func() bool {
		used := 0
		for _, pool := range s.BudgetUsage().Pools {
			used += pool.Bytes + pool.Waiters
		}
		return used == 0
	}, time.Minute, time.Millisecond, after)
}

// TestEveryStoreMethodIsCharged checks that a call holds memory for its elements until its response,
// although it is short on the wire, and that all memory is returned.
func TestEveryStoreMethodIsCharged(t *testing.T) {
	t.Parallel()
	const calls, elementBytesMin = 3, 128
	short := tinyShape
	short.elements = 300
	for _, txn := range []bool{false, true} {
		var store atomic.Pointer[server.Server]
		var charged atomic.Int64
		c := clustertest.StartSingle(t, txn, func(cfg *server.Config) {
			cfg.OnResponse = func(string, time.Duration, string) {
				charged.Store(int64(poolUsage(store.Load(), "elements").Bytes + poolUsage(store.Load(), "locks").Bytes))
			}
		})
		store.Store(c.Servers[1])
		_, reqCtx := dialLeader(t, c)
		for _, m := range storeMethods(txn) {
			req := filler{shape: short, region: reqCtx, timestamp: 1}.request(m, 0)
			if split, ok := req.(*kvrpcpb.SplitRegionRequest); ok {
				split.SplitKeys[1] = nil // keep the region
			}
			o := &outcome{}
			flood{addr: c.Stores[1], path: m.path, requests: [][]byte{wire.Marshal(req)}, calls: calls, conns: 1}.
				run(t.Context(), t, o)
			require.EqualValues(t, calls, o.responses.Load(), m.path)
			if hasList := wire.Size(req) > short.elements; hasList {
				require.GreaterOrEqual(t, charged.Load(), int64(short.elements*elementBytesMin), m.path)
			}
			awaitIdle(t, c.Servers[1], m.path)
		}
	}
}

// TestEveryPDMethodReturnsItsMemory sends valid and invalid requests.
func TestEveryPDMethodReturnsItsMemory(t *testing.T) {
	t.Parallel()
	const calls = 3
	c := clustertest.StartSingle(t, false /* txn */, nil)
	for _, m := range pdMethods() {
		for _, s := range []shape{
			{elements: 2, listBytes: 1 << 20},
			{elements: 20, listBytes: 1 << 20, keyBytes: region.MaxKeySize + 1},
		} {
			request := wire.Marshal(filler{shape: s}.request(m, 0))
			o := &outcome{}
			flood{addr: c.PDs[0], path: m.path, requests: [][]byte{request}, calls: calls, conns: 1}.run(t.Context(), t, o)
			require.EqualValues(t, calls, o.responses.Load()+o.errors.Load(), m.path)
			awaitIdle(t, c.Servers[cluster.PDNode], m.path)
		}
	}
}

func TestPDRefusesInvalidKeysAndNames(t *testing.T) {
	t.Parallel()
	c := clustertest.StartSingle(t, false /* txn */, nil)
	pd, err := grpc.NewClient(c.PDs[0], grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer pd.Close()
	long := make([]byte, region.MaxKeySize+1)
	for name, req := range map[string]any{
		"GetRegion":     &pdpb.GetRegionRequest{RegionKey: long},
		"GetPrevRegion": &pdpb.GetRegionRequest{RegionKey: long},
		"ScanRegions":   &pdpb.ScanRegionsRequest{EndKey: long},
		"QueryRegion":   &pdpb.QueryRegionRequest{PrevKeys: [][]byte{long}},
		"SplitRegions":  &pdpb.SplitRegionsRequest{SplitKeys: [][]byte{long}},

		"UpdateServiceGCSafePoint": &pdpb.UpdateServiceGCSafePointRequest{ServiceId: []byte("\xff")},
	} {
		err := pd.Invoke(t.Context(), "/pdpb.PD/"+name, req, &pdpb.GetRegionResponse{})
		require.Equal(t, codes.InvalidArgument, status.Code(err), "%s: %v", name, err)
	}
	got := &pdpb.GetRegionResponse{}
	require.NoError(t, pd.Invoke(t.Context(), "/pdpb.PD/GetRegion", &pdpb.GetRegionRequest{RegionKey: long[1:]}, got))
	require.NotNil(t, got.GetRegion())

	for path, method := range map[string]string{
		"region/key/" + strings.Repeat("k", len(long)): http.MethodGet,
		"schedulers/%ff": http.MethodDelete,
	} {
		req, err := http.NewRequest(method, "http://"+c.PDs[0]+"/pd/api/v1/"+path, nil)
		require.NoError(t, err)
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		resp.Body.Close()
		require.Equal(t, http.StatusBadRequest, resp.StatusCode, method)
	}
}

// TestRoutesTakeTurns checks that only a few handlers of a route run, and that other routes are served
// meanwhile.
func TestRoutesTakeTurns(t *testing.T) {
	t.Parallel()
	const requests, runningMax = 12, 4
	var running, most atomic.Int64
	proceed, open := context.WithCancel(t.Context())
	defer open()
	pages := http.NewServeMux()
	pages.HandleFunc("/other", func(http.ResponseWriter, *http.Request) {})
	pages.HandleFunc("/slow", func(http.ResponseWriter, *http.Request) {
		if n := running.Add(1); n > runningMax {
			most.Store(n)
		}
		<-proceed.Done()
		running.Add(-1)
	})
	c := clustertest.StartSingle(t, false /* txn */, func(cfg *server.Config) { cfg.HTTP = pages })
	get := func(path string) {
		resp, err := http.Get("http://" + c.Stores[1] + path)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Errorf("%s returned %v, %v", path, resp, err)
			return
		}
		resp.Body.Close()
	}
	var all sync.WaitGroup
	for range requests {
		all.Go(func() { get("/slow") })
	}
	require.Eventually(t, func() bool { return running.Load() >= runningMax }, time.Minute, time.Millisecond)
	get("/other")
	open()
	all.Wait()
	require.Zero(t, most.Load(), "too many handlers have run at a time")
	awaitIdle(t, c.Servers[1], "the pages")
}
