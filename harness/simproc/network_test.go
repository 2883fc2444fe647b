package simproc

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// TestConnectionsAreIndependent checks that a packet can overtake those of other connections, but
// neither those of its own nor the notice that a process has ended.
func TestConnectionsAreIndependent(t *testing.T) {
	t.Parallel()
	const packets, connections, gone = 100, 4, 50
	for _, link := range []world.Link{{}, {Cut: true}, {LinkFault: world.LinkFault{Delay: time.Second, Loss: 10}}} {
		w, err := New(Config{Dir: t.TempDir()})
		require.NoError(t, err)
		from, to := w.AddNode("from"), w.AddNode("to")
		w.SetLink(from, to, link)
		for i := range byte(packets) {
			b := newPacket(kindGone, w.now, to.ip, i)
			if i != gone {
				b[offsetKind] = 'D'
				b[offsetConn] = 1 + i%connections
			}
			w.send(from, b)
		}
		w.SetLink(from, to, world.Link{})

		var all []byte
		byStream := map[streamID][]byte{}
		for len(w.queue) > 0 {
			p := w.queue.Pop()
			all = append(all, p.b[headerSize])
			byStream[p.stream()] = append(byStream[p.stream()], p.b[headerSize])
		}
		require.False(t, slices.IsSorted(all), "%+v", link)
		require.EqualValues(t, gone, all[gone])
		require.EqualValues(t, gone-1, slices.Max(all[:gone]))
		for _, stream := range byStream {
			require.IsIncreasing(t, stream)
		}
		require.NoError(t, w.Close())
	}
}
