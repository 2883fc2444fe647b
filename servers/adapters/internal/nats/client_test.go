package nats

import (
	"bufio"
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
	"ordeal/servers/adapters/internal/fakeserver"
	"ordeal/workloads"
)

// TestWriteIsSentOnce closes the connection in place of the response to each write.
func TestWriteIsSentOnce(t *testing.T) {
	t.Parallel()
	server := fakeserver.Start(t, func(conn net.Conn, record func(string)) {
		_, _ = io.WriteString(conn, `INFO {"headers":true,"max_payload":1024,"proto":1}`+"\r\n")
		for lines := bufio.NewScanner(conn); lines.Scan(); {
			switch words := strings.Fields(lines.Text()); words[0] {
			case "PING":
				_, _ = io.WriteString(conn, "PONG\r\n")
			case "PUB", "HPUB":
				record(words[1])
				return
			}
		}
	})
	c, err := newClient(server.Addr, clientOptions{})
	require.NoError(t, err)
	defer c.Close()
	for _, err := range []error{
		c.Put(t.Context(), "a", "v"),
		c.Delete(t.Context(), "b"),
		c.Put(t.Context(), "c", "v"),
	} {
		require.Error(t, err)
		require.NotErrorIs(t, err, workloads.ErrNoEffect)
	}
	c.Close()
	require.Equal(t, []string{bucket.prefix + "a", bucket.prefix + "b", bucket.prefix + "c"}, server.Stop())
	require.ErrorIs(t, c.Put(t.Context(), "d", "v"), workloads.ErrNoEffect, "the connection is refused")
}

// TestHandshakeEndsWithContext checks that the context, and not the library's timeout, ends the
// wait for a paused server.
func TestHandshakeEndsWithContext(t *testing.T) {
	t.Parallel()
	server := fakeserver.Start(t, func(conn net.Conn, _ func(string)) { _, _ = io.Copy(io.Discard, conn) })
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	c, err := newClient(server.Addr, clientOptions{})
	require.NoError(t, err)
	err = c.Put(ctx, "k", "v")
	require.ErrorIs(t, err, workloads.ErrNoEffect)
	require.NotContains(t, err.Error(), "nats: timeout")
	require.NotRegexp(t, "read .* i/o timeout", err.Error())
}

func TestInvalidOptions(t *testing.T) {
	t.Parallel()
	_, err := newClient("localhost:1", clientOptions{Nodes: -1})
	require.Error(t, err)
}

func TestKeyEscaping(t *testing.T) {
	t.Parallel()
	require.Equal(t, "k0/r/1_-", escapeKey("k0/r/1_-"))
	require.Equal(t, "a=2eb=3d=20=2a=3e=ff", escapeKey("a.b= *>\xff"))
}

// TestPeerID checks the ID against the one that a server named n1 logs at its start.
func TestPeerID(t *testing.T) {
	t.Parallel()
	require.Equal(t, "fjFyEjc1", peerID("n1"))
}

// Package spec finds these methods at run time, so a wrong signature would go unnoticed.
var _ interface {
	servers.Setup
	servers.Ready
	servers.LeaderReporter
	servers.Transfer
	servers.Maintenance
	servers.Views
	workloads.Queues
	workloads.Releases
} = (*client)(nil)

func TestMalformedStorageLimitIsRejected(t *testing.T) {
	t.Parallel()
	a := New()
	n := servers.ExampleNodes(a, 1, servers.Settings{})[0]
	n.Settings.Values = map[string]string{storeSetting: "1MB"}
	_, err := a.Command(n)
	require.ErrorContains(t, err, "want a number of bytes")
}
