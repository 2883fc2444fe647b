package workloads_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/workloads"
	"ordeal/world"
)

func TestClientsBurstAroundFaults(t *testing.T) {
	t.Parallel()
	at := func(ms int) world.Time { return world.Time(time.Duration(ms) * time.Millisecond) }
	burst := &workloads.Burst{Before: 5 * time.Millisecond, After: 40 * time.Millisecond, PauseMax: 80 * time.Millisecond}
	burst.Expect([]world.Time{at(2000), at(1000)})
	c := newCtx(&minimalKV{data: map[string]string{}})
	c.Burst = burst
	c.Rand = rand.New(rand.NewPCG(1, 1))
	c.Knobs.ThinkMax = time.Millisecond
	delayed := false
	c.Stop = func() bool {
		if !delayed && c.Proc.Now() >= at(1450) {
			delayed = true
			c.Proc.Sleep(max(0, at(1550).Sub(c.Proc.Now())))
			burst.Begin(at(1550)) // a fault that was not expected
		}
		return c.Proc.Now() >= at(3000)
	}
	w, err := workloads.ByName("register")
	require.NoError(t, err)
	w.Client(c)

	opsBetween := func(from, to int) (n int) {
		for _, op := range checker.Merge(c.Rec).Ops {
			if at(from) <= op.Invoke && op.Invoke < at(to) {
				n++
			}
		}
		return n
	}
	for _, fault := range []int{1000, 1550, 2000} {
		require.Greater(t, opsBetween(fault, fault+40), 40, "during the burst at %d ms", fault)
		require.Less(t, opsBetween(fault+42, fault+400), 30, "after the burst at %d ms", fault)
	}
	require.Greater(t, opsBetween(995, 1000), 5, "the pause must end before the fault")
	require.Less(t, opsBetween(0, 995), 60)
}
