package real

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestSuspensionIsNoticed simulates a suspension by moving the world's boot time back and the wall
// clock forward by the same amount.
func TestSuspensionIsNoticed(t *testing.T) {
	t.Parallel()
	w := New(Config{})
	w.noticeSuspension()
	require.Less(t, w.suspended.Load(), int64(time.Second))

	const most = int64(59 * time.Minute) // slightly less than the simulated hour
	w.looked.Store(int64(time.Hour))     // disable the periodic check
	w.born -= int64(time.Hour)
	w.noticeSuspension()
	require.Less(t, w.suspended.Load(), int64(time.Second), "the wall clock has not jumped")
	w.apart.Add(-int64(time.Hour))
	w.noticeSuspension()
	require.Greater(t, w.suspended.Load(), most)

	w.born -= int64(time.Hour)
	w.looked.Store(-lookAgain)
	w.noticeSuspension()
	require.Greater(t, w.suspended.Load(), int64(time.Hour)+most, "the periodic check must detect a suspension that the wall clock hides")
}

func BenchmarkNoticeSuspension(b *testing.B) {
	w := New(Config{})
	b.Run("turn", func(b *testing.B) {
		for b.Loop() {
			w.noticeSuspension()
		}
	})
	b.Run("system", func(b *testing.B) {
		for b.Loop() {
			sinceBoot()
		}
	})
}
