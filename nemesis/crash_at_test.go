package nemesis

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTrapsAloneHaveAnEffect(t *testing.T) {
	t.Parallel()
	causes := 0
	for seed := range uint64(50) {
		opts := Options{CrashPoints: []string{"crashAfterApply", "crashAfterSplit"}}
		s := Generate(rand.New(rand.NewPCG(seed, 1)), Selection{failpointFaults.Name}, 4*time.Second, 5, opts)
		require.True(t, slices.ContainsFunc(s, func(e Entry) bool {
			trap, ok := e.Fault.(crashAt)
			return ok && trap.Nodes == everyStore && causeOfFailpoint(trap.Point) == ""
		}), "any write must reach one trap:\n%v", s)
		if slices.ContainsFunc(s, func(e Entry) bool { return VariantOf(e.Fault) != failpointFaults.Name }) {
			causes++
		}
	}
	require.Positive(t, causes, "traps must provoke their states")
}
