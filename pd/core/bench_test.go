package core_test

import (
	"encoding/binary"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/pd/core"
	"ordeal/pd/internal/pdtest"
)

const (
	benchRegions = 1_000_000
	benchStores  = 50
)

// benchRegion returns the i-th of n adjacent regions. It has three peers, and the first is the
// leader.
func benchRegion(i, n int) *core.RegionInfo {
	key := func(i int) []byte {
		if i == 0 || i == n {
			return nil
		}
		return binary.BigEndian.AppendUint64([]byte("tableX_r"), uint64(i))
	}
	m := &metapb.Region{
		Id:          uint64(4*i + 1),
		StartKey:    key(i),
		EndKey:      key(i + 1),
		RegionEpoch: &metapb.RegionEpoch{Version: 1, ConfVer: 3},
	}
	for p := range 3 {
		m.Peers = append(m.Peers, &metapb.Peer{Id: uint64(4*i + 2 + p), StoreId: uint64((i*7+p*11)%benchStores + 1)})
	}
	return &core.RegionInfo{
		Region:          m,
		Leader:          m.Peers[0],
		Term:            5,
		ApproximateSize: 96 << 20,
		ApproximateKeys: 1e6,
		Reported:        1,
	}
}

// benchShared is the cluster that the benchmarks share and modify, because filling it takes
// seconds.
var benchShared *core.Cluster

func benchCluster(b *testing.B) *core.Cluster {
	b.Helper()
	if benchShared == nil {
		benchShared = fullCluster(b)
	}
	b.ResetTimer()
	return benchShared
}

func fullCluster(b *testing.B) *core.Cluster {
	b.Helper()
	c := core.NewCluster(core.Liveness{})
	for id := range uint64(benchStores) {
		require.NoError(b, c.PutStore(pdtest.Store(id+1), 0))
	}
	for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(benchRegions) {
		_, err := c.ProcessHeartbeat(benchRegion(i, benchRegions))
		require.NoError(b, err)
	}
	return c
}

// benchHeartbeats returns heartbeats of n distinct regions. Each is allocated separately, as if it
// had just been unmarshaled.
func benchHeartbeats(seed, n int) []*core.RegionInfo {
	rng := rand.New(rand.NewPCG(2, uint64(seed)))
	var out []*core.RegionInfo
	for _, i := range rng.Perm(benchRegions)[:n] {
		r := benchRegion(i, benchRegions)
		r.Reported = 2
		out = append(out, r)
	}
	return out
}

// BenchmarkHeartbeat measures heartbeat processing with a million regions of three peers on fifty
// stores.
func BenchmarkHeartbeat(b *testing.B) {
	const reports = 1 << 16
	c := benchCluster(b)
	for _, bench := range []struct {
		name   string
		change func(r *core.RegionInfo)
	}{
		{name: "unchanged", change: func(*core.RegionInfo) {}},
		{name: "flow-changed", change: func(r *core.RegionInfo) { r.Load.WriteBytes++ }},
		{
			name: "leader-changed",
			change: func(r *core.RegionInfo) {
				r.Term++
				r.Leader = r.Region.Peers[r.Term%3]
			},
		},
	} {
		b.Run(bench.name, func(b *testing.B) {
			b.ReportAllocs()
			var in []*core.RegionInfo
			for i := range b.N {
				if i%reports == 0 {
					b.StopTimer()
					in = benchHeartbeats(i, reports)
					for _, r := range in {
						old := c.Region(r.ID())
						r.Term = old.Term
						r.Leader = old.Leader
						r.Load = old.Load
						bench.change(r)
					}
					b.StartTimer()
				}
				if _, err := c.ProcessHeartbeat(in[i%reports]); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkOverlaps measures heartbeats with a new version, as after a split or merge, which
// require a search for overlapping regions.
func BenchmarkOverlaps(b *testing.B) {
	c := benchCluster(b)
	rng := rand.New(rand.NewPCG(3, 3))
	b.ReportAllocs()
	for i := range b.N {
		r := *c.At(rng.IntN(benchRegions - 1))
		next := c.RegionByKey(r.Region.GetEndKey())
		b.StopTimer()
		r.Region = proto.Clone(r.Region).(*metapb.Region)
		r.Leader = r.Region.Peers[0]
		r.Region.RegionEpoch.Version = max(r.Region.GetRegionEpoch().GetVersion(),
			next.Region.GetRegionEpoch().GetVersion()) + 1
		r.Region.EndKey = append([]byte(nil), next.Region.GetStartKey()...)
		b.StartTimer()
		if _, err := c.ProcessHeartbeat(&r); err != nil {
			b.Fatal(i, err)
		}
	}
}

func BenchmarkLookup(b *testing.B) {
	c := benchCluster(b)
	s := c.View(0)
	rng := rand.New(rand.NewPCG(4, 4))
	for _, bench := range []struct {
		name string
		look func() *core.RegionInfo
	}{
		{
			name: "by-key",
			look: func() *core.RegionInfo {
				return s.RegionByKey(binary.BigEndian.AppendUint64([]byte("tableX_r"), rng.Uint64N(benchRegions)))
			},
		},
	} {
		b.Run(bench.name, func(b *testing.B) {
			for range b.N {
				if bench.look() == nil {
					b.Fatal("region not found")
				}
			}
		})
	}
	b.Run("snapshot", func(b *testing.B) {
		for range b.N {
			c.View(0)
		}
	})
}

// BenchmarkMemory measures the memory used by a million regions, including their metadata. It must
// be less than 1.5 GiB.
func BenchmarkMemory(b *testing.B) {
	benchShared = nil
	for range b.N {
		before := heapAlloc()
		c := fullCluster(b)
		used := heapAlloc() - before
		b.ReportMetric(float64(used)/benchRegions, "B/region")
		require.Less(b, used, uint64(1536<<20))
		runtime.KeepAlive(c)
	}
}

func heapAlloc() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}
