package real

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// TestConnectionOfPeerEndsBackoff checks that a node which has just started receives the response to its
// first message, although its peer has failed to reach it before.
func TestConnectionOfPeerEndsBackoff(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{})
	addNode(t, w, 1, nil, bootWith(stepFunc(func(_ world.Time, in []world.Event, out *world.Effects) {
		for _, e := range in {
			out.Send(e.From, []byte("pong"))
		}
	})))
	inc, _ := w.localIncarnation(1)
	l := inc.links.linkTo(2)
	l.writing.Lock()
	l.retryAt = time.Now().Add(time.Hour)
	l.writing.Unlock()

	got := make(chan string, 1)
	addNode(t, w, 2, nil, bootWith(stepFunc(func(_ world.Time, in []world.Event, out *world.Effects) {
		if len(in) == 0 {
			out.Send(addr(1), []byte("ping"))
		}
		for _, e := range in {
			got <- string(e.Payload)
		}
	})))
	require.Equal(t, "pong", await(t, got))
}
