package world

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInterruptionPassesOverHeartbeats(t *testing.T) {
	t.Parallel()
	var p InterruptionProgress
	large := Interruption{Connection: 1, Segment: 1, Large: true}
	for _, size := range []int{200, 100, 104, 100} {
		require.False(t, p.Count(large, 7 /* connection */, size))
	}
	require.True(t, p.Count(large, 8 /* connection */, 150))
	require.False(t, p.Count(large, 8 /* connection */, 150), "only one segment is chosen")
}
