package checks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

func TestUnevenStores(t *testing.T) {
	t.Parallel()
	require.Empty(t, describeImbalance([]int{40, 40, 50, 30, 40, 40}, nil))
	require.Equal(t, "s3 has 51 of 240; counts of all 6 stores: [40 40 51 29 40 40]",
		describeImbalance([]int{40, 40, 51, 29, 40, 40}, nil))
	require.Empty(t, describeImbalance([]int{4, 1, 1, 0, 0, 0}, nil), "a difference of three is allowed")
	require.Empty(t, describeImbalance([]int{45, 0, 45, 45}, []world.NodeID{2}))
	require.NotEmpty(t, describeImbalance([]int{5, 1, 0, 0, 0, 0}, nil))
}
