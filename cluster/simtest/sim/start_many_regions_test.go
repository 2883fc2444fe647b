package sim

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/internal/view"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/world"
)

// TestSplitKeyGenerations checks that the two generations contain every split key once, and that
// all parts get about the same number of regions.
func TestSplitKeyGenerations(t *testing.T) {
	for _, stores := range []int{1, 3, 5, 25, 99} {
		for _, n := range []int{manyRegions, 1000, 9999, 16383} {
			var keys [][]byte
			for i := range n {
				keys = append(keys, fmt.Appendf(nil, "%05d", i))
			}
			first, rest := splitKeyGenerations(keys, stores)
			require.LessOrEqual(t, len(first), region.SplitKeysMax)
			require.Len(t, rest, len(first)+1)
			var all [][]byte
			least := n
			most := 0
			for i, part := range rest {
				least, most = min(least, len(part)), max(most, len(part))
				all = append(all, part...)
				if i < len(first) {
					all = append(all, first[i])
				}
			}
			require.LessOrEqual(t, most-least, 1)
			require.True(t, slices.EqualFunc(keys, all, bytes.Equal), "%d stores, %d split keys", stores, n)
		}
	}
}

func TestIsBalanced(t *testing.T) {
	led := func(by world.NodeID, on ...uint64) view.Region {
		r := &metapb.Region{}
		for _, s := range on {
			r.Peers = append(r.Peers, &metapb.Peer{StoreId: s})
		}
		return view.Region{Region: r, Leader: by}
	}
	all := []view.Region{led(1, 1, 2), led(1, 1, 3)}
	require.True(t, isBalanced(all, 3))
	require.False(t, isBalanced(append(all, led(1, 1, 2, 3)), 3), "store 1 has all three leaders")
	require.False(t, isBalanced(append(all, led(0, 1, 2, 3)), 3), "one region has no leader")
	require.False(t, isBalanced([]view.Region{led(1, 1), led(2, 1), led(3, 1)}, 3), "store 1 has all replicas")
}
