//go:build linux

package simproc

import (
	"fmt"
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
	for _, link := range []world.Link{
		{}, {Cut: true}, {Slowness: time.Second}, {LinkFault: world.LinkFault{Delay: time.Second, Loss: 10}},
	} {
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

func TestInterruptions(t *testing.T) {
	t.Parallel()
	w, err := New(Config{Dir: t.TempDir()})
	require.NoError(t, err)
	defer w.Close()
	from, to := w.AddNode("from"), w.AddNode("to")
	// send sends a packet with data on each connection, and returns the kinds and connections of all arrivals.
	send := func(connections ...byte) (arrived []string) {
		for _, connection := range connections {
			b := newPacket(kindData, w.now, to.ip)
			b[offsetConn] = connection
			w.send(from, b)
		}
		for len(w.queue) > 0 {
			p := w.queue.Pop()
			arrived = append(arrived, fmt.Sprintf("%c%d at %s", p.kind(), p.b[offsetConn], p.to.name))
		}
		return arrived
	}

	w.SetLink(from, to, world.Link{Interruption: world.Interruption{Segment: 2}})
	require.ElementsMatch(t, []string{"D1 at to", "D2 at to"}, send(1, 1, 1, 2))
	w.SetLink(from, to, world.Link{Interruption: world.Interruption{Segment: 1, Reset: true}})
	require.Equal(t, []string{"D1 at to", "D1 at to"}, send())
	require.ElementsMatch(t, []string{"R3 at to", "R3 at from", "D4 at to"}, send(3, 4))
	require.EqualValues(t, 2, w.PacketCounts(from, to).Interrupted)

	// A cut stops only those of the held packets that are sent after it.
	third := world.Interruption{Connection: 3, Segment: 2}
	w.SetLink(from, to, world.Link{Interruption: third})
	require.ElementsMatch(t, []string{"D5 at to", "D5 at to", "D6 at to", "D7 at to", "D8 at to"}, send(5, 5, 6, 7, 8, 7, 7))
	w.SetLink(from, to, world.Link{Interruption: third, Cut: true})
	require.Empty(t, send(7))
	w.SetLink(from, to, world.Link{Cut: true})
	require.Equal(t, []string{"D7 at to", "D7 at to"}, send())
	w.SetLink(from, to, world.Link{})
	require.Equal(t, []string{"D7 at to"}, send())
}
