package real

import (
	"bufio"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/framing"
	"ordeal/world"
)

// newRefusingWorld returns a world and a channel that receives its first refusal.
func newRefusingWorld(t *testing.T, listen map[world.NodeID]string) (*World, <-chan error) {
	refused := make(chan error, 1)
	w := New(Config{Listen: listen, Refused: func(_ world.NodeID, err error) {
		select {
		case refused <- err:
		default:
		}
	}})
	t.Cleanup(func() { require.NoError(t, w.Shutdown()) })
	return w, refused
}

func sendFrame(c net.Conn, f *frame) {
	w := bufio.NewWriter(c)
	_ = writeFrame(w, f) // a failure shows in the response
	_ = w.Flush()
}

// serveOldProtocol welcomes hellos of the old protocol and closes all other connections, until l is
// closed.
func serveOldProtocol(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		first, _ := readFrame(bufio.NewReader(c), FrameBytesMaxDefault)
		if h, err := parseHello(&first); err == nil && h.old {
			sendFrame(c, &frame{kind: framing.Welcome})
		}
		c.Close()
	}
}

func TestOldListenerIsRecognized(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	go serveOldProtocol(l)
	w, refused := newRefusingWorld(t, map[world.NodeID]string{1: l.Addr().String()})
	w.Go(2, "caller", func(p world.Proc) {
		for ; ; p.Sleep(backoffMin) {
			_, _ = p.Call(world.Addr{Node: 1}, nil, time.Minute)
		}
	})
	require.ErrorIs(t, <-refused, ErrOldProtocol)
}

// idleActor ignores all events.
type idleActor struct{}

func (idleActor) Step(world.Time, []world.Event, *world.Effects) {}

func TestOldDialerIsRefused(t *testing.T) {
	t.Parallel()
	w, refused := newRefusingWorld(t, nil)
	boot := func([]world.Env) ([]world.Actor, error) { return []world.Actor{idleActor{}}, nil }
	require.NoError(t, w.AddNode(world.Node{ID: 1, Name: "n1", Actors: 1, Boot: boot}))
	c, err := net.Dial("tcp", w.Addr(1))
	require.NoError(t, err)
	defer c.Close()
	sendFrame(c, hello{from: 2, to: 1, old: true}.frame())
	response, err := io.ReadAll(c)
	require.NoError(t, err)
	require.Empty(t, response)
	require.ErrorIs(t, <-refused, ErrOldProtocol)
}

// A node probes a peer that has closed several handshakes, which a slow network can also cause.
func TestProbeIsNotTakenForAnOldDialer(t *testing.T) {
	t.Parallel()
	w, refused := newRefusingWorld(t, nil)
	boot := func([]world.Env) ([]world.Actor, error) { return []world.Actor{idleActor{}}, nil }
	require.NoError(t, w.AddNode(world.Node{ID: 1, Name: "n1", Actors: 1, Boot: boot}))
	l := &link{set: &linkSet{w: w, ctx: t.Context(), from: 2}, to: 1}
	require.False(t, l.acceptsOldProtocol(w.Addr(1)))
	require.Empty(t, refused)
}
