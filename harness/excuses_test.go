package harness

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/workloads"
	"ordeal/world"
)

func TestOnlyMeasuredStallsExcuse(t *testing.T) {
	t.Parallel()
	var now world.Time
	meter := &stallMeter{now: func() world.Time { return now }, load: func() int { return overloadMin - 1 }}
	rec := &record{env: &environment{stallMeter: meter}}
	hasStalled := func(since world.Time) bool {
		_, isKnown := rec.sizeOf(workloads.MachineStall, 0 /* client */, since)
		return !isKnown
	}
	for range 100 {
		now = now.Add(stallTick)
		meter.tick()
	}
	require.False(t, hasStalled(0))

	now = now.Add(time.Second)
	require.True(t, hasStalled(now), "the stall counts before the next tick")
	require.False(t, hasStalled(now+1))
}

func TestMissedLimitAfterAStallIsNoViolation(t *testing.T) {
	t.Parallel()
	for stalledFor, want := range map[time.Duration]error{stallMin: ErrViolated, RecoveryTimeout: ErrNoResponse} {
		env, err := openEnvironment(Config{}, Parameters{}, workloads.Workload{})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, env.close()) })
		env.waitWhile(func() bool { return true }, stalledFor)
		env.stallMeter = &stallMeter{now: env.Now, load: func() int { return 0 }}

		p := newPlayer(Config{}, Parameters{}, env, &record{env: env}, newVerdict(env, new(historyChecker)))
		require.ErrorIs(t, p.recordViolation(ErrNoResponse), want, stalledFor)
	}
}

func TestOnlyLastingOverloadIsAStall(t *testing.T) {
	t.Parallel()
	var now world.Time
	var load int
	meter := &stallMeter{now: func() world.Time { return now }, load: func() int { return load }}
	for _, load = range []int{overloadMin, 1, overloadMin, overloadMin, 1} {
		for range loadInterval / stallTick {
			now = now.Add(stallTick)
			meter.tick()
		}
	}
	require.Equal(t, []period{{from: world.Time(3 * loadInterval), to: world.Time(4 * loadInterval)}}, meter.list())
}
