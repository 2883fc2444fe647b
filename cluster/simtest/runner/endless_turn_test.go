package runner

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStuckTurn(t *testing.T) {
	t.Parallel()
	s := stuckTurn{}
	for i := range uint64(100) {
		require.False(t, s.see(2*i+1), "steps are progressing")
		require.False(t, s.see(2000), "no step is running")
	}
	for range turnSeconds {
		require.False(t, s.see(7))
	}
	require.True(t, s.see(7))
}
