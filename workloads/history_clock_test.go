package workloads

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHistoryClockKeepsTheOrderWithinAnInstant(t *testing.T) {
	var clock historyClock
	const now = 1000
	first, sameBatch := clock.invocation(now), clock.invocation(now)
	require.Equal(t, first, sameBatch)
	returned := clock.completion(now)
	require.GreaterOrEqual(t, returned, first)

	second := clock.invocation(now)
	require.Greater(t, second, returned)
	require.GreaterOrEqual(t, clock.completion(now), second, "the rest of the batch overlaps the second operation")
	require.EqualValues(t, 2*now, clock.invocation(2*now), "the clock does not drift")
}
