package simtest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/nemesis/catalog"
)

// The benchmarks measure the speed of a simulation on one core: checked client operations per
// second under load with all faults, and virtual seconds per second with idle clients. Run them
// with -cpu=1, and ignore ns/op.
//
//	go test ./cluster/simtest -run='^$' -bench=. -cpu=1

func benchConfig(seed uint64) Config {
	cfg := state.Config{
		Workload: "register",
		Seed:     seed,
		Duration: 6 * time.Second,
		Stores:   5,
		Replicas: 3,
		Regions:  16,
		Clients:  256,
	}
	for _, f := range catalog.Families {
		cfg.Nemesis = append(cfg.Nemesis, f.Name)
	}
	return cfg
}

func BenchmarkLoad(b *testing.B) {
	ops := 0
	virtual := 0.0
	for i := range b.N {
		r := newRun(benchConfig(uint64(i + 1)))
		r.tune = func(k *knobs.Knobs) { k.TurnDelay, k.Traffic.ThinkMax = 400*time.Microsecond, 0 }
		require.NoError(b, r.Prepare())
		r.Play()
		s, err := r.Finish()
		r.Close()
		require.NoError(b, err)
		require.Equal(b, checker.OK, s.Verdict, "%v", s.Reasons)
		ops += s.Ops.Total()
		virtual += s.VirtualS
	}
	b.ReportMetric(float64(ops)/b.Elapsed().Seconds(), "ops/s")
	b.ReportMetric(virtual/b.Elapsed().Seconds(), "virtual-s/s")
}

func BenchmarkIdle(b *testing.B) {
	virtual := 0.0
	for i := range b.N {
		cfg := benchConfig(uint64(i + 1))
		cfg.Nemesis = nil
		cfg.Clients = 8
		cfg.Duration = 500 * time.Second
		r := newRun(cfg)
		r.tune = func(k *knobs.Knobs) {
			// The clients send less than one request per second in total.
			k.Traffic.ThinkMax, k.Store.TickInterval = 20*time.Second, cluster.DefaultConfig().Store.TickInterval
		}
		require.NoError(b, r.Prepare())
		r.Play()
		virtual += r.World.Now().Seconds()
		r.Close()
	}
	b.ReportMetric(virtual/b.Elapsed().Seconds(), "virtual-s/s")
}
