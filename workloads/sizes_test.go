package workloads_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/workloads"
)

func TestSeedsChooseTheData(t *testing.T) {
	t.Parallel()
	const limit = 20_000
	seen := map[string]bool{}
	for seed := range uint64(40) {
		k := workloads.Knobs{}.WithRandomData(rand.New(rand.NewPCG(seed, 0)), limit)
		seen["small values"] = seen["small values"] || k.LargeValueMax == 0
		seen["large values"] = seen["large values"] || k.LargeValueMax == limit
		seen["many keys"] = seen["many keys"] || k.WaveKeys > 2000
		seen["idle clients"] = seen["idle clients"] || k.PauseFor > 0
	}
	for name, ok := range seen {
		require.True(t, ok, name)
	}
}

func TestWavesOfLargeValues(t *testing.T) {
	t.Parallel()
	w, err := workloads.ByName(workloads.ManyKeys)
	require.NoError(t, err)
	const limit = 9000
	knobs := workloads.Knobs{WaveKeys: 120, LargeValueMax: 4 * limit, ValueLimit: limit, ThinkMax: 10 * time.Millisecond}
	o := run(t, 1 /* seed */, w, knobs, clusterFaults{}, 2*time.Second)
	require.Equal(t, checker.OK, checkHistory(t, w, o.history).Verdict)
	requireUniqueValues(t, o.history)
	requireFinalReads(t, o)

	longest := 0
	for _, value := range o.contents {
		longest = max(longest, len(value))
	}
	require.Equal(t, limit, longest)

	writes := map[string]string{}
	for _, op := range o.history.Ops {
		require.Less(t, len(op.Value)+len(op.Read), 20, "the history abbreviates values")
		if op.Kind.Writes() {
			writes[op.Key] += string(op.Kind) + " "
		}
	}
	reused := 0
	for _, kinds := range writes {
		if strings.Contains(kinds, "put delete put delete") {
			reused++
		}
	}
	require.Positive(t, reused)
}
