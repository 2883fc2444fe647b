package simtest

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	clustersim "ordeal/cluster/sim"
	"ordeal/internal/coverage"
	"ordeal/nemesis"
)

// TestAwaitedStatesAreDeclared checks that the states and fault families in awaited exist.
func TestAwaitedStatesAreDeclared(t *testing.T) {
	t.Parallel()
	for _, a := range awaitedStates {
		require.True(t, slices.ContainsFunc(clustersim.States(), func(s coverage.State) bool { return s.Name == a.State }), a.State)
		known := a.By == "" || slices.ContainsFunc(nemesis.Families(), func(f nemesis.Family) bool { return f.Name == a.By })
		require.True(t, known, a.By)
	}
}
