package xrand_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xrand"
)

func TestFromBytes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		b         byte
		of4, of10 int
	}{
		{0, 0, 0}, {1, 1, 0}, {127, 3, 4}, {128, 0, 5}, {255, 3, 9},
	} {
		r := xrand.FromBytes([]byte{c.b, c.b})
		require.Equal(t, c.of4, r.IntN(4), "IntN(4) with byte %d", c.b)
		require.Equal(t, c.of10, r.IntN(10), "IntN(10) with byte %d", c.b)
	}
	low, high := xrand.FromBytes([]byte{0}).Float64(), xrand.FromBytes([]byte{255}).Float64()
	require.Less(t, low, 0.01)
	require.Greater(t, high, 0.99)
}

// TestFromBytesTerminates checks that rejection sampling terminates for any input.
func TestFromBytesTerminates(t *testing.T) {
	t.Parallel()
	r := xrand.FromBytes(make([]byte, 100))
	n := 0
	for r.IntN(7) != 6 {
		n++
	}
	require.GreaterOrEqual(t, n, 100, "each value consumes one byte")
	a, b := xrand.FromBytes([]byte("ab")), xrand.FromBytes([]byte("ab"))
	for range 10 {
		require.Equal(t, a.Uint64(), b.Uint64())
	}
}
