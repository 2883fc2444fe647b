package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// turnRecord holds the start of a turn, in whole milliseconds, and the number of its events.
type turnRecord struct {
	at     time.Duration
	events int
}

// busyWorld returns a world in which node 1 does 100 units of work in its first turn, at a cost of
// 1 ms each, and meanwhile has three timers.
func busyWorld(t *testing.T) (*World, *[]turnRecord) {
	w := newWorld(t, Config{Seed: 1})
	w.SetWorkCost(1, time.Millisecond)
	var turns []turnRecord
	addNode(t, w, 1, nil /* disk */, func(_ world.Time, in []world.Event, out *world.Effects) {
		turns = append(turns, turnRecord{at: w.Now().Sub(0).Truncate(time.Millisecond), events: len(in)})
		if len(turns) > 1 {
			return
		}
		w.Charge(99)
		for i := range 3 {
			out.After(time.Duration(i+1)*5*time.Millisecond, uint64(i))
		}
	})
	return w, &turns
}

func TestEventsQueueUpDuringWork(t *testing.T) {
	t.Parallel()
	w, turns := busyWorld(t)
	w.Run(at(time.Second))
	require.Equal(t, []turnRecord{{}, {at: 100 * time.Millisecond, events: 3}}, *turns)
	require.EqualValues(t, 2, w.SlowTurns(1))
}

func TestNewWorkCostAppliesToTheCurrentTurn(t *testing.T) {
	t.Parallel()
	// The slice in progress ends at 20 ms, which leaves 80 units.
	for cost, want := range map[time.Duration]time.Duration{
		0:                    20 * time.Millisecond,
		2 * time.Millisecond: 180 * time.Millisecond,
	} {
		w, turns := busyWorld(t)
		w.After(17*time.Millisecond, func() { w.SetWorkCost(1, cost) })
		w.Run(at(time.Second))
		require.Equal(t, []turnRecord{{}, {at: want, events: 3}}, *turns)
	}
}

func TestCrashEndsWork(t *testing.T) {
	t.Parallel()
	w, turns := busyWorld(t)
	w.After(17*time.Millisecond, func() {
		require.NoError(t, w.Crash(1))
		require.NoError(t, w.Restart(1))
	})
	w.Run(at(time.Second))
	require.Equal(t, []turnRecord{{}, {at: 17 * time.Millisecond}}, *turns)
	require.EqualValues(t, 2, w.SlowTurns(1), "the cost outlasts the crash")
}
