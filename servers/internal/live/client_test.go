package live

import (
	"context"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// connect returns both ends of a new connection of a client.
func connect(t *testing.T, c *Client) (near, far net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	near, err = c.Dial(t.Context(), "tcp", l.Addr().String())
	require.NoError(t, err)
	far, err = l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { near.Close(); far.Close() })
	return near, far
}

func write(t *testing.T, c net.Conn, text string) {
	t.Helper()
	_, err := io.WriteString(c, text)
	require.NoError(t, err)
}

// read returns the next n bytes of a connection.
func read(t *testing.T, c net.Conn, n int) string {
	t.Helper()
	b := make([]byte, n)
	require.NoError(t, c.SetReadDeadline(time.Time{}))
	_, err := io.ReadFull(c, b)
	require.NoError(t, err)
	return string(b)
}

// requireSilence checks that neither data nor the end of a connection arrives.
func requireSilence(t *testing.T, c net.Conn) {
	t.Helper()
	require.NoError(t, c.SetReadDeadline(time.Now().Add(20*time.Millisecond)))
	_, err := c.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
}

func TestLateRequestOutlivesItsConnection(t *testing.T) {
	t.Parallel()
	c := new(Client)
	near, far := connect(t, c)
	c.Disturb(world.ClientFault{Kind: world.ClientLateRequest, Nth: 2})
	write(t, near, "a")
	write(t, near, "b")
	write(t, near, "c")
	require.NoError(t, near.Close())
	require.Equal(t, "a", read(t, far, 1))
	requireSilence(t, far)

	require.EqualValues(t, 1, c.Heal(world.ClientLateRequest))
	require.Equal(t, "bc", read(t, far, 2))
	_, err := far.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
}

func TestLostResponseResetsItsConnection(t *testing.T) {
	t.Parallel()
	c := new(Client)
	near, far := connect(t, c)
	c.Disturb(world.ClientFault{Kind: world.ClientLostResponse, Nth: 1})
	write(t, far, "a")
	_, err := near.Read(make([]byte, 1))
	require.ErrorIs(t, err, syscall.ECONNRESET)
	require.EqualValues(t, 1, c.Heal(world.ClientLostResponse))
}

func TestCutHoldsBothDirections(t *testing.T) {
	t.Parallel()
	c := new(Client)
	near, far := connect(t, c)
	c.Disturb(world.ClientFault{Kind: world.ClientCut})
	write(t, near, "a")
	write(t, far, "b")
	requireSilence(t, near)
	requireSilence(t, far)
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	_, err := c.Dial(ctx, "tcp", far.LocalAddr().String())
	require.Error(t, err)

	require.Positive(t, c.Heal(world.ClientCut))
	require.Equal(t, "a", read(t, far, 1))
	require.Equal(t, "b", read(t, near, 1))
}

func TestKillEndsConnections(t *testing.T) {
	t.Parallel()
	c := new(Client)
	_, far := connect(t, c)
	c.Disturb(world.ClientFault{Kind: world.ClientKill})
	_, err := far.Read(make([]byte, 1))
	require.ErrorIs(t, err, syscall.ECONNRESET)
	_, err = c.Dial(t.Context(), "tcp", far.LocalAddr().String())
	require.ErrorIs(t, err, ErrKilled)
}
