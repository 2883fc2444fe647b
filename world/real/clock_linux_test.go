package real

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestSuspensionIsDetected simulates a suspension by moving the world's boot time back and the wall
// clock forward by the same amount.
func TestSuspensionIsDetected(t *testing.T) {
	t.Parallel()
	w := New(Config{})
	w.detectSuspension()
	require.Less(t, w.suspended.Load(), int64(time.Second))

	const most = int64(59 * time.Minute)  // slightly less than the simulated hour
	w.lastChecked.Store(int64(time.Hour)) // disable the periodic check
	w.bootOffset -= int64(time.Hour)
	w.detectSuspension()
	require.Less(t, w.suspended.Load(), int64(time.Second), "the wall clock has not jumped")
	w.wallOffset.Add(-int64(time.Hour))
	w.detectSuspension()
	require.Greater(t, w.suspended.Load(), most)

	w.bootOffset -= int64(time.Hour)
	w.lastChecked.Store(-recheckInterval)
	w.detectSuspension()
	require.Greater(t, w.suspended.Load(), int64(time.Hour)+most,
		"the periodic check must detect a suspension that the wall clock hides")
}

func BenchmarkDetectSuspension(b *testing.B) {
	w := New(Config{})
	b.Run("turn", func(b *testing.B) {
		for b.Loop() {
			w.detectSuspension()
		}
	})
	b.Run("system", func(b *testing.B) {
		for b.Loop() {
			sinceBoot()
		}
	})
}
