package generate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/fault"
)

func TestGeneratedNetworks(t *testing.T) {
	t.Parallel()
	const seeds = 600
	poor, lossyStarts := 0, 0
	for seed := range uint64(seeds) {
		opts := fault.Options{LossyStart: true}
		require.Zero(t, WithUnreliableNetwork(nemesis.Plan{}, seed, nemesis.Selection{"split/single"}, time.Second, opts))
		plan := WithUnreliableNetwork(nemesis.Plan{}, seed, nemesis.All(), time.Second, opts)
		parsed, err := nemesis.ParsePlan(plan.String())
		require.NoError(t, err)
		require.Equal(t, plan, parsed)
		require.Equal(t, time.Second, plan.Schedule[0].For)
		if plan.Schedule[0].Fault != usualNetwork {
			poor++
		}
		if plan.Start[0].Fault != plan.Schedule[0].Fault {
			lossyStarts++
		}
	}
	require.InDelta(t, seeds/poorNetworkOdds, poor, seeds/10)
	require.InDelta(t, seeds/lossyStartOdds, lossyStarts, seeds/8)
}
