package generate

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/world"
)

func TestSlowdownsFollowElectionAndTimeout(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for election, want := range map[time.Duration]map[world.SlowPart]time.Duration{
		600 * ms:  {world.SlowPackets: 150 * ms, world.SlowSyncs: 50 * ms, world.SlowGoroutines: 600 * ms},
		6000 * ms: {world.SlowPackets: 500 * ms, world.SlowSyncs: 166 * ms, world.SlowGoroutines: 6000 * ms},
	} {
		opts := fault.OptionsFor(newSlowableTarget(election))
		longest := map[world.SlowPart]time.Duration{}
		fastRuns := 0
		for seed := range uint64(60) {
			g := newGenerator(rand.New(rand.NewPCG(seed, 0)), nemesis.All(), 20*election, 3, opts)
			s := g.slowdowns(g.enabled())
			if len(s) == 0 {
				fastRuns++
			}
			for _, e := range s {
				f := e.Fault.(catalog.Slowdown)
				longest[f.Part] = max(longest[f.Part], f.By)
				require.LessOrEqual(t, e.End(), g.End)
			}
		}
		require.Equal(t, want, longest)
		require.InDelta(t, 60/fastRunOdds, fastRuns, 8)
	}
}

func TestLateConnectionsOutlastTheirNode(t *testing.T) {
	t.Parallel()
	opts := fault.OptionsFor(newSlowableTarget(2 * time.Second))
	loss := fault.Entry{At: 5 * time.Second, For: time.Second, Fault: catalog.Kill{Nodes: fault.LeaderSelector(0)}}
	var holds nemesis.Schedule
	for seed := range uint64(20) {
		g := newGenerator(rand.New(rand.NewPCG(seed, 0)), nemesis.All(), 20*time.Second, 3, opts)
		holds = append(holds, g.lateConnections(g.enabled(), nemesis.Schedule{loss})...)
	}
	require.NotEmpty(t, holds)
	require.False(t, slices.ContainsFunc(holds, func(e fault.Entry) bool { return e.At >= loss.At || e.End() <= loss.At }))
}
