//go:build linux

package simproc

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// checkVisits checks that each place is reported once, and that a hold lasts until it is ended.
func checkVisits(t *testing.T, program string) {
	t.Helper()
	w, err := New(Config{Seed: 1, Dir: t.TempDir(), Latency: 10 * time.Millisecond})
	require.NoError(t, err)
	defer w.Close()
	n := w.AddNode("server")
	require.NoError(t, n.Start(Command{Path: program, Args: []string{"sites"}, Policy: Policy{PreemptOdds: 60}}))
	require.NoError(t, w.Run(time.Second))

	// watch returns the visits of one place within a second.
	watch := func(point world.Point, idleMin time.Duration, verdict Verdict) (visits []Visit) {
		n.SetWatch(Watch{IdleMin: idleMin, OnVisit: func(v Visit) Verdict {
			if v.Point != point || !slices.Contains(v.Stack, "main.checkpoint") {
				return Verdict{}
			}
			visits = append(visits, v)
			return verdict
		}})
		require.NoError(t, w.Run(time.Second))
		return visits
	}
	for _, point := range []world.Point{world.AtLock, world.AtSync} {
		once := watch(point, 0, Verdict{})
		require.Len(t, once, 1)
		require.Equal(t, "main.flush", once[0].Stack[0])
		require.Positive(t, once[0].Earlier)
		require.InDelta(t, once[0].At, once[0].Age, float64(time.Millisecond))
		require.False(t, once[0].IsCallback)
		require.Greater(t, len(watch(point, 0, Verdict{Mute: time.Millisecond})), 1)
		require.Empty(t, watch(point, time.Minute, Verdict{}))

		const id = 7
		require.Len(t, watch(point, 0, Verdict{Hold: id}), 1)
		require.Empty(t, watch(point, 0, Verdict{}))
		n.EndHold(id)
		require.Len(t, watch(point, time.Second, Verdict{}), 1)
	}
}
