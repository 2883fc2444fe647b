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
	var r Burst
	r.Expect([]world.Time{at(2000), at(1000)})
	require.Equal(t, calmMax, r.calmFor(at(0), calmMax))
	require.Equal(t, 10*time.Millisecond-burstBefore, r.calmFor(at(990), calmMax), "the pause must end before the fault")
	require.Zero(t, r.calmFor(at(1001), calmMax))
	require.Equal(t, calmMax, r.calmFor(at(1000).Add(burstAfter), calmMax))
	r.Begin(at(1500)) // a delayed fault
	require.Zero(t, r.calmFor(at(1501), calmMax))
	require.Equal(t, calmMax, r.calmFor(at(3000), calmMax))
}
