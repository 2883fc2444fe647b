package socket

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// connect returns both ends of a connection.
func connect(t *testing.T) (sender, receiver *Conn) {
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer ln.Close()
	dialed, err := net.DialTCP("tcp", nil, ln.Addr().(*net.TCPAddr))
	require.NoError(t, err)
	accepted, err := ln.AcceptTCP()
	require.NoError(t, err)
	t.Cleanup(func() { dialed.Close(); accepted.Close() })
	return New(dialed), New(accepted)
}

// overflowBytes exceeds what the kernel buffers for a connection.
const overflowBytes = 48 << 20

func TestBacklogPrecedesLaterWrites(t *testing.T) {
	t.Parallel()
	sender, receiver := connect(t)
	sent := make([]byte, overflowBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)

	sender.MustNotWait.Store(true)
	for _, part := range [][]byte{sent[:len(sent)-20], sent[len(sent)-20 : len(sent)-10]} {
		n, err := sender.Write(part)
		require.NoError(t, err)
		require.Equal(t, len(part), n)
		require.True(t, sender.HasBacklog())
	}
	sender.MustNotWait.Store(false)
	go func() {
		_, _ = sender.Write(sent[len(sent)-10:]) // the comparison below notices a failure
		sender.Close()
	}()

	received, err := io.ReadAll(receiver)
	require.NoError(t, err)
	require.True(t, bytes.Equal(sent, received))
	require.False(t, sender.HasBacklog())
}

func TestTimeouts(t *testing.T) {
	t.Parallel()
	sender, _ := connect(t)
	sender.WriteTimeout = time.Millisecond
	n, err := sender.Write(make([]byte, overflowBytes))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.Less(t, n, overflowBytes)

	require.NoError(t, sender.SetReadDeadline(time.Now().Add(time.Millisecond)))
	_, err = sender.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
}
