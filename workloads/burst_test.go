package workloads

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

func TestClientsBurstAroundFaults(t *testing.T) {
	t.Parallel()
	at := func(ms int) world.Time { return world.Time(time.Duration(ms) * time.Millisecond) }
	const burstBefore, burstAfter, burstPauseMax = 5 * time.Millisecond, 40 * time.Millisecond, 80 * time.Millisecond
	r := Burst{Before: burstBefore, After: burstAfter, PauseMax: burstPauseMax}
	r.Expect([]world.Time{at(2000), at(1000)})
	require.Equal(t, burstPauseMax, r.untilNext(at(0), burstPauseMax))
	require.Equal(t, 10*time.Millisecond-burstBefore, r.untilNext(at(990), burstPauseMax),
		"the pause must end before the fault")
	require.Zero(t, r.untilNext(at(1001), burstPauseMax))
	require.Equal(t, burstPauseMax, r.untilNext(at(1000).Add(burstAfter), burstPauseMax))
	r.Begin(at(1500)) // a delayed fault
	require.Zero(t, r.untilNext(at(1501), burstPauseMax))
	require.Equal(t, burstPauseMax, r.untilNext(at(3000), burstPauseMax))
}
