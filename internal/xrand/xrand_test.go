package xrand_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xrand"
)

// TestEachChoiceIsOneCallOfIntN protects the meaning of recorded seeds.
func TestEachChoiceIsOneCallOfIntN(t *testing.T) {
	t.Parallel()
	r, twin := rand.New(rand.NewPCG(1, 2)), rand.New(rand.NewPCG(1, 2))
	for range 100 {
		require.Equal(t, twin.IntN(3) == 0, xrand.OneIn(r, 3))
		require.Equal(t, twin.IntN(5), xrand.Pick(r, 0, 1, 2, 3, 4))
	}
}
