package network

import (
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// checkInterruptions disturbs the connections of a client to an echo server on a node.
func checkInterruptions(t *testing.T, n Network, client, node int, dial func() net.Conn) {
	const patience = 10 * time.Second
	delayed := dial()
	require.NoError(t, n.Set(client, node, world.Link{Interruption: world.Interruption{Segment: 2}}))
	_, err := roundTrip(delayed, patience)
	require.NoError(t, err)
	_, err = roundTrip(delayed, 100*time.Millisecond)
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	_, err = roundTrip(dial(), patience)
	require.NoError(t, err, "another connection overtakes the late request")
	require.EqualValues(t, delayed.RemoteAddr().(*net.TCPAddr).Port, n.Effects(client, node).LastInterrupted.To)

	slow := world.Link{Interruption: world.Interruption{Segment: 2}, Slowness: 32 * time.Millisecond}
	require.NoError(t, n.Set(client, node, slow))
	took, err := roundTrip(dial(), patience)
	require.NoError(t, err)
	require.GreaterOrEqual(t, took, slow.Slowness/16)
	require.NoError(t, delayed.SetDeadline(time.Now().Add(10*time.Millisecond)))
	_, err = delayed.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded, "another fault of the link does not release the request")

	require.NoError(t, n.Set(client, node, world.Link{}))
	require.NoError(t, delayed.SetDeadline(time.Now().Add(patience)))
	_, err = io.ReadFull(delayed, make([]byte, 1))
	require.NoError(t, err, "the late request arrives")

	require.NoError(t, n.Set(node, client, world.Link{Interruption: world.Interruption{Segment: 1, Reset: true}}))
	_, err = roundTrip(dial(), patience)
	require.Error(t, err)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the connection is reset")
	_, err = roundTrip(dial(), patience)
	require.NoError(t, err, "only one response is lost")
	require.NoError(t, n.Set(node, client, world.Link{}))
}

func TestInterruptionsInNamespaces(t *testing.T) {
	t.Parallel()
	const node = 71
	n := useNamespaces(t)
	server := n.serve(t, node)
	checkInterruptions(t, n, Client(0), node, func() net.Conn { return n.dial(t, Client(0), server) })
}

func TestInterruptionsInProxies(t *testing.T) {
	t.Parallel()
	px := useProxies(t)
	server := px.serveEcho(t, 1)
	checkInterruptions(t, px, Clients, 1, func() net.Conn { return px.dial(t, Clients, server, "" /* helper */) })
	require.EqualValues(t, 1, px.Effects(Clients, 1).Interrupted)
	require.EqualValues(t, 1, px.Effects(1, Clients).Interrupted)
}
