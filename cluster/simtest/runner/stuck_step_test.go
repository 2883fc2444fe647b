package runner

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStuckStep(t *testing.T) {
	t.Parallel()
	s := stuckStep{}
	for i := range uint64(100) {
		require.False(t, s.observe(2*i+1), "steps are progressing")
		require.False(t, s.observe(2000), "no step is running")
	}
	for range stepSeconds {
		require.False(t, s.observe(7))
	}
	require.True(t, s.observe(7))
}
