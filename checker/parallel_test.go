package checker

import (
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestParallel checks that every task runs once, and that there are no more workers than processors
// or tasks.
func TestParallel(t *testing.T) {
	t.Parallel()
	for _, n := range []int{0, 1, 2, 1000} {
		done := make([]atomic.Int32, n)
		var workers atomic.Int32
		Parallel(n, func() func(int) {
			workers.Add(1)
			return func(i int) { done[i].Add(1) }
		})
		for i := range done {
			require.EqualValues(t, 1, done[i].Load(), "task %d of %d", i, n)
		}
		require.EqualValues(t, min(n, runtime.GOMAXPROCS(0)), workers.Load())
	}
}
