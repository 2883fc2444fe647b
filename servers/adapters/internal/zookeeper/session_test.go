package zookeeper

import (
	"context"
	"fmt"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/servers/adapters/internal/fakeserver"
	"ordeal/workloads"
)

// startServer starts a server that records sessions and opcodes. It confirms a sync, ignores a
// check, and closes the connection in place of any other response.
func startServer(t *testing.T) (fakeserver.Server, *client) {
	server := fakeserver.Start(t, func(conn net.Conn, record func(string)) {
		_, _ = receive(conn)
		record("session")
		_ = frame(nil).int32(0).int32(int32(time.Hour.Milliseconds())).send(conn)
		for p, err := receive(conn); err == nil; p, err = receive(conn) {
			xid := p.int32()
			op := p.int32()
			if op == opCheck {
				continue
			} else if record(fmt.Sprint(op)); op != opSync {
				return
			}
			_ = frame(nil).int32(xid).int64(0).int32(0).send(conn)
		}
	})
	c, err := newClient(server.Addr, clientOptions{})
	require.NoError(t, err)
	return server, c
}

func TestWriteIsSentOnce(t *testing.T) {
	t.Parallel()
	server, c := startServer(t)
	for _, err := range []error{c.Put(t.Context(), "k", "v"), c.Delete(t.Context(), "k")} {
		require.Error(t, err)
		require.NotErrorIs(t, err, workloads.ErrNoEffect)
	}
	require.Equal(t, []string{"session", "5", "session", "5"}, server.Stop())
	require.ErrorIs(t, c.Put(t.Context(), "k", "v"), workloads.ErrNoEffect, "the connection is refused")
}

func TestSessionLifetime(t *testing.T) {
	t.Parallel()
	server, c := startServer(t)
	for _, idle := range []time.Duration{0, 0, time.Hour} {
		c.last = c.last.Add(-idle)
		_, err := c.call(t.Context(), opSync, nil)
		require.NoError(t, err)
	}
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	_, err := c.call(expired, opCheck, nil)
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.NotErrorIs(t, err, workloads.ErrNoEffect)
	require.Nil(t, c.conn)
	require.Equal(t, []string{"session", "9", "9", "session", "9"}, server.Stop(), "only an idle session is replaced")
}

func TestFailedHandshakeHasNoEffect(t *testing.T) {
	t.Parallel()
	c, err := newClient(fakeserver.Start(t, func(net.Conn, func(string)) {}).Addr, clientOptions{})
	require.NoError(t, err)
	require.ErrorIs(t, c.Put(t.Context(), "k", "v"), workloads.ErrNoEffect)
	require.Nil(t, c.conn)
}
