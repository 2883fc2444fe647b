package checks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

func TestUnevenStores(t *testing.T) {
	t.Parallel()
	require.Empty(t, describeImbalance([]int{45, 45, 49, 41, 45, 45}, nil))
	require.Equal(t, "s3 has 50 of 270; counts of all 6 stores: [45 45 50 40 45 45]",
		describeImbalance([]int{45, 45, 50, 40, 45, 45}, nil))
	require.Empty(t, describeImbalance([]int{2, 1, 1, 0, 1, 1}, nil), "a difference of one is allowed")
	require.Empty(t, describeImbalance([]int{45, 0, 45, 45}, []world.NodeID{2}))
	require.NotEmpty(t, describeImbalance([]int{3, 1, 1, 0, 0, 1}, nil))
}
