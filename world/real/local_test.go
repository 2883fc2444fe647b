package real

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// TestStartCompletesOnce checks that Start calls its callback exactly once, whether the call
// succeeds, times out, is refused or is reset.
func TestStartCompletesOnce(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{})
	silent := stepFunc(func(world.Time, []world.Event, *world.Effects) {})
	byReference := stepFunc(func(_ world.Time, in []world.Event, out *world.Effects) {
		for _, e := range in {
			out.ReplyMessage(e.From, e.Call, e.Message)
		}
	})
	addNode(t, w, 1, nil, bootWith(byReference), bootWith(silent))
	// For each callback, ends receives whether the reply is the pointer that was sent, and the
	// error.
	ends := make(chan string, 10)
	start := func(to world.Addr, request string, timeout time.Duration) {
		w.Start(to, &request, timeout, func(reply any, err error) {
			ends <- fmt.Sprintf("%t %v", reply == &request, err)
		})
	}
	start(world.Addr{Node: 1}, "a", testTimeout)
	require.Equal(t, "true <nil>", await(t, ends))
	start(world.Addr{Node: 1, Actor: 1}, "b", time.Millisecond)
	require.Equal(t, "false "+world.ErrTimeout.Error(), await(t, ends))
	for _, to := range []world.Addr{{Node: 1, Actor: 2}, {Node: 2}} {
		start(to, "c", testTimeout)
		require.Contains(t, await(t, ends), world.ErrRefused.Error())
	}

	start(world.Addr{Node: 1, Actor: 1}, "d", testTimeout)
	require.NoError(t, w.Crash(1))
	require.Equal(t, "false "+world.ErrReset.Error(), await(t, ends))
	start(world.Addr{Node: 1}, "e", testTimeout)
	require.Contains(t, await(t, ends), world.ErrRefused.Error())
	require.Empty(t, ends)
}
