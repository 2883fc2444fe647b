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
	"ordeal/nemesis/target"
)

func TestTrapsAloneHaveAnEffect(t *testing.T) {
	t.Parallel()
	causes := 0
	for seed := range uint64(50) {
		opts := fault.Options{CrashPoints: []string{"crashAfterApply", "crashAfterSplit"}}
		s := Schedule(rand.New(rand.NewPCG(seed, 1)), nemesis.Selection{catalog.FailpointFaults.Name}, 4*time.Second, 5, opts)
		require.True(t, slices.ContainsFunc(s, func(e fault.Entry) bool {
			trap, ok := e.Fault.(catalog.CrashAt)
			return ok && trap.Nodes == fault.EveryStore && catalog.CauseOfFailpoint(trap.Point) == ""
		}), "any write must reach one trap:\n%v", s)
		if slices.ContainsFunc(s, func(e fault.Entry) bool { return fault.VariantOf(e.Fault) != catalog.FailpointFaults.Name }) {
			causes++
		}
	}
	require.Positive(t, causes, "traps must provoke their states")
}

// TestRunsDoNotRelyOnHoldsAlone checks that a run has a fault even if no goroutine is ever held.
func TestRunsDoNotRelyOnHoldsAlone(t *testing.T) {
	t.Parallel()
	system := struct {
		*processTarget
		target.GoroutinePauses
	}{processTarget: newProcessTarget(1)}
	window, err := nemesis.ParseSchedule(`
		+0s for 6s hold-goroutine store(1) in busy code pick(885)
		+6.001s for 0.05s kill held-store`)
	require.NoError(t, err)
	for seed := range uint64(20) {
		g := newGenerator(rand.New(rand.NewPCG(seed, 1)), mustParseSelection(t, "all"), 8*time.Second, 1, fault.OptionsFor(system))
		s := g.ensureEffect(g.enabled(), slices.Clone(window))
		require.Len(t, s, len(window)+1)
		require.NotRegexp(t, "goroutine|held-store", fault.Text(s[len(window)].Fault))
	}
}
