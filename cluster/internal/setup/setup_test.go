package setup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestSplitLimit checks that splits made one at a time, as in a real cluster, get time for every
// key, even if there are enough keys for a simulated cluster to use batches.
func TestSplitLimit(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 256} {
		require.Equal(t, Timeout+time.Duration(n)*timeoutPerSplit, SplitLimit(n, false))
		require.Equal(t, Timeout, SplitLimit(n, true))
	}
}
