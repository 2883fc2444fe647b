package invariants

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// TestDurationTracker checks that absent keys are dropped, and that a key's duration restarts when
// it reappears.
func TestDurationTracker(t *testing.T) {
	t.Parallel()
	l := durationTracker[int]{}
	c := &pollState{}
	for i := range 1000 {
		c.previousAt, c.at = c.at, world.Time(0).Add(time.Duration(i)*time.Second)
		require.Zero(t, l.observe(c, i))
		require.Equal(t, time.Duration(i%10)*time.Second, l.observe(c, -1-i/10))
		require.LessOrEqual(t, len(l), 4)
	}
}
