package opclock

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClockKeepsTheOrderWithinAnInstant(t *testing.T) {
	var clock Clock
	const now = 1000
	first, sameBatch := clock.Invocation(now), clock.Invocation(now)
	require.Equal(t, first, sameBatch)
	returned := clock.Completion(now)
	require.GreaterOrEqual(t, returned, first)

	second := clock.Invocation(now)
	require.Greater(t, second, returned)
	require.GreaterOrEqual(t, clock.Completion(now), second, "the rest of the batch overlaps the second operation")
	require.EqualValues(t, 2*now, clock.Invocation(2*now), "the clock does not drift")
}
