package invariants

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// TestLastingForgets checks that absent keys are dropped, and that a key's duration restarts when
// it reappears.
func TestLastingForgets(t *testing.T) {
	t.Parallel()
	l, c := lasting[int]{}, &sight{}
	for i := range 1000 {
		c.before, c.at = c.at, world.Time(0).Add(time.Duration(i)*time.Second)
		require.Zero(t, l.see(c, i))
		require.Equal(t, time.Duration(i%10)*time.Second, l.see(c, -1-i/10))
		require.LessOrEqual(t, len(l), 4)
	}
}
