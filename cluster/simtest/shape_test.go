package simtest

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness/runs"
	"ordeal/workloads"
)

// nightlySeed is the first seed of a nightly run.
const nightlySeed = 2027010300000000

func TestRandomShape(t *testing.T) {
	t.Parallel()
	stores := map[int]int{}
	replicas := map[int]int{}
	for i := range uint64(500) {
		seed := nightlySeed + i
		c := state.Config{Seed: seed}
		c.GenerateShape()
		require.GreaterOrEqual(t, c.Stores, c.Replicas)
		stores[c.Stores]++
		replicas[c.Replicas]++
		again := state.Config{Seed: seed}
		again.GenerateShape()
		require.Equal(t, c, again)
		given := state.Config{Seed: seed, Stores: 4}
		given.GenerateShape()
		require.Equal(t, 4, given.Stores)
		require.Equal(t, 3, given.Replicas, "five replicas do not fit on four stores")
		given = state.Config{Seed: seed, Replicas: 7}
		given.GenerateShape()
		require.Equal(t, 7, given.Replicas)
		require.GreaterOrEqual(t, given.Stores, 7)
		many := state.Config{Seed: seed, Regions: 1000}
		many.GenerateShape()
		require.Equal(t, state.DefaultStores, many.Stores)
		require.Equal(t, state.DefaultReplicas, many.Replicas)
	}
	for n := state.RandomStoresMin; n <= state.RandomStoresMax; n++ {
		require.Greater(t, stores[n], 25, n)
	}
	require.Len(t, stores, state.RandomStoresMax-state.RandomStoresMin+1)
	require.Greater(t, replicas[5], 50)
	require.Greater(t, replicas[3], 250)
	require.Len(t, replicas, 2)
}

func TestLargeClustersAreRarerOutsideNightlyRuns(t *testing.T) {
	t.Parallel()
	share := func(first uint64) float64 {
		const seeds = 2000
		large := 0
		for i := range uint64(seeds) {
			c := state.Config{Seed: first + i}
			c.GenerateShape()
			if c.Stores > state.DefaultStores {
				large++
			}
		}
		return float64(large) / seeds
	}
	require.InDelta(t, 0.40, share(nightlySeed), 0.05)
	require.InDelta(t, 0.13, share(1), 0.03)
}

// TestSeedsChooseRegions checks that a short search adds stores but stays cheap, and that each shard
// of a long one has runs with many regions.
func TestSeedsChooseRegions(t *testing.T) {
	t.Parallel()
	count := func(first, seeds, stride uint64, options map[string]string) (joining, large int) {
		for i := range seeds {
			for _, workload := range workloads.Defaults() {
				c, err := state.Decode(runs.Config{
					Workload: workload,
					Seed:     first + i*stride,
					Nemesis:  "all",
					Options:  options,
				})
				require.NoError(t, err)
				again, err := state.Decode(c.Encode())
				require.NoError(t, err)
				require.Equal(t, c, again)
				if c.Join > 0 {
					joining++
				}
				if c.Regions >= 1000 {
					large++
				}
			}
		}
		return joining, large
	}

	joining, large := count(1, 5, 1, nil)
	require.Positive(t, joining)
	require.Zero(t, large)
	const shards = 10
	for shard := range uint64(shards) {
		_, large := count(nightlySeed+shard, 61, shards, nil)
		require.Positive(t, large, "shard %d", shard)
	}
	for _, options := range []map[string]string{{"regions": "4"}, {"size": "real"}, {"set": "none"}} {
		joining, large := count(1, 61, 1, options)
		require.Zero(t, joining+large, options)
	}
}

func TestExplain(t *testing.T) {
	t.Parallel()
	explain := func(cfg Config) string {
		var out bytes.Buffer
		require.NoError(t, Explain(cfg.Encode(), &out))
		return out.String()
	}
	cfg := state.Config{
		Workload: "churn",
		Seed:     7,
		Nemesis:  []string{"kill/store", "split/single", "crash/at"},
		Duration: 10 * time.Second,
		Stores:   5,
		Replicas: 3,
		Regions:  4,
		Clients:  8,
	}
	text := explain(cfg)
	require.Equal(t, text, explain(cfg))
	require.True(t,
		strings.HasPrefix(text, "churn seed 7: 5 stores, 3 replicas, 4 regions, 8 clients, 10s under faults\n"), text)
	require.Regexp(t, `\nepisodes, .*:\n +0.000s  [a-z]+ +kill/store, split/single, crash/at, condition\n`, text)
	alone := cfg
	alone.Stores = 1
	alone.Replicas = 1
	alone.Nemesis = []string{"kill", "transfer-leader/store"}
	require.Contains(t, explain(alone), "transfer-leader/store needs 2 stores, but the cluster has 1")
	require.Regexp(t, `\n  buffers.inflight +[0-9]+\n`, text)
	require.Regexp(t, `\n  tick +[0-9.]+ms\n`, text)
	require.Regexp(t, `\nchecks of the quiescent cluster:\n(  [a-z -]+\n)*  pd-compare\n`, text)
	require.Regexp(t, `\nplan, [0-9]+ faults and [0-9]+ steps:\n  \+[0-9.]+s `, text)
	require.Regexp(t, `\n  then race seed\([0-9]+\)\n    \+[0-9.]+s `, text)
	require.NotEqual(t, text, explain(Config{Workload: "churn", Seed: 8, Nemesis: cfg.Nemesis, Duration: cfg.Duration,
		Stores: 5, Replicas: 3, Regions: 4, Clients: 8}))
	cfg.Nemesis = nil
	require.Contains(t, explain(cfg), "no random faults")
	require.Error(t, Explain(Config{Workload: "nothing"}.Encode(), &bytes.Buffer{}))
}

// TestScheduleWithUnknownState checks that a schedule that waits for an undeclared state is
// rejected.
func TestScheduleWithUnknownState(t *testing.T) {
	t.Parallel()
	cfg := state.Config{
		Workload: "register",
		Seed:     1,
		Nemesis:  []string{"split"},
		Duration: time.Second,
		Stores:   3,
		Replicas: 3,
		Regions:  1,
		Clients:  1,
		Schedule: "+0.1s when frozen within 1s: split region(0)\n",
	}
	_, err := Execute(cfg.Encode())
	require.True(t, runs.IsUsage(err))
	require.ErrorContains(t, err, "unknown state frozen (valid: merging, ")
}

func TestDefaultsFlagRoundTrip(t *testing.T) {
	t.Parallel()
	for list, want := range map[string][]string{
		"random":    {"random"},
		"none":      nil,
		"pd":        {"pd"},
		"random,pd": {"random", "pd"},
	} {
		cfg, err := state.Decode(runs.Config{
			Workload: "register",
			Nemesis:  "all",
			Options:  map[string]string{"set": list},
		})
		require.NoError(t, err)
		require.Equal(t, want, cfg.Defaults, list)
		again, err := state.Decode(cfg.Encode())
		require.NoError(t, err)
		require.Equal(t, cfg, again, list)
	}
}
