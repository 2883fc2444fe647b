//go:build linux

package simproc

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// checkDelays checks that observing a process does not change it, and that a pause falls exactly at its
// site.
func checkDelays(t *testing.T, program string) {
	t.Helper()
	dir := t.TempDir()
	run := func(observes bool, pauses ...world.GoroutinePause) (trace uint64, delays []Delay) {
		w, err := New(Config{Seed: 1, Dir: dir, Latency: 10 * time.Millisecond})
		require.NoError(t, err)
		defer w.Close()
		n := w.AddNode("server")
		n.SetPauses(pauses)
		require.NoError(t, n.Start(Command{
			Path:             program,
			Args:             []string{"sites"},
			Policy:           Policy{PreemptOdds: 5},
			ReportsAllDelays: observes,
			OnDelay:          func(d Delay) { delays = append(delays, d) },
		}))
		require.NoError(t, w.Run(2*time.Second))
		require.True(t, n.Up())
		return w.TraceHash(), delays
	}

	plain, none := run(false /* observes */)
	require.Empty(t, none)
	observed, all := run(true /* observes */)
	require.Equal(t, plain, observed)
	seen := map[world.Point]bool{}
	for _, d := range all {
		if stack := d.Stack(); len(stack) > 0 && stack[0] == "main.flush" {
			seen[d.Point] = true
		}
	}
	want := map[world.Point]bool{world.AtAllocation: true, world.AtLock: true, world.AtSync: true, world.AtAtomic: true}
	require.Equal(t, want, seen)

	for point := range seen {
		site := world.Site{Function: "main.flush", Caller: "main.checkpoint"}
		_, chosen := run(false /* observes */, world.GoroutinePause{Site: site, Point: point, Length: time.Millisecond})
		require.NotEmpty(t, chosen)
		for _, d := range chosen {
			require.True(t, d.Chosen)
			require.Equal(t, point, d.Point)
			require.Equal(t, site.Function, d.Stack()[0])
			require.Contains(t, d.Stack(), site.Caller)
		}
	}
	elsewhere := world.Site{Function: "main.checkpoint"}
	_, none = run(false /* observes */, world.GoroutinePause{Site: elsewhere, Point: world.AtSync, Length: 1})
	require.Empty(t, none)
}
