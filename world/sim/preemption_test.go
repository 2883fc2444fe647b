package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

const testPreemptionMax = 5 * time.Millisecond

// preemptedWorld returns a world that preempts at every reading of a clock in its first minute.
func preemptedWorld(t *testing.T) *World {
	w := newWorld(t, Config{Seed: 1, Net: fixedLatency()})
	w.SetPreemption(Preemption{
		Odds:     1,
		ActorMax: testPreemptionMax,
		ProcMax:  testPreemptionMax,
		Ended:    func() bool { return w.Now() >= at(time.Minute) },
	})
	return w
}

func TestPreemptionOfProc(t *testing.T) {
	t.Parallel()
	w := preemptedWorld(t)
	var delays []time.Duration
	outdated := 0
	w.Go(1, "reader", func(p world.Proc) {
		for range 1000 {
			before, reading, after := p.Now(), w.ReadClock(), p.Now()
			require.True(t, before <= reading && reading <= after)
			delays = append(delays, after.Sub(before))
			if reading < after {
				outdated++
			}
		}
		p.Sleep(time.Minute)
		before := p.Now()
		w.ReadClock()
		require.Equal(t, before, p.Now(), "preemptions have ended")
	})
	w.Run(at(time.Hour))
	slices.Sort(delays)
	require.Less(t, delays[500], 3*preemptionMin)
	require.Equal(t, testPreemptionMax, delays[999])
	require.InDelta(t, 500, outdated, 100)
}

func TestPreemptionDelaysMessagesButNotTimers(t *testing.T) {
	t.Parallel()
	const tick = 2 * testPreemptionMax
	w := preemptedWorld(t)
	var lastTurn world.Time
	var delays []time.Duration
	w.OnDeparture(func(Departure) { delays = append(delays, w.Now().Sub(lastTurn)) })
	addNode(t, w, 1, nil, func(_ world.Time, in []world.Event, out *world.Effects) {
		if len(in) > 0 {
			require.Equal(t, tick+defaultTurnDelay, w.Now().Sub(lastTurn))
		}
		lastTurn = w.Now()
		out.After(tick, 1)
		out.Send(world.Addr{Node: 2}, nil)
	})
	w.Run(at(1000 * tick))
	require.Equal(t, preemptionMin, slices.Min(delays))
	require.Equal(t, testPreemptionMax, slices.Max(delays))
}
