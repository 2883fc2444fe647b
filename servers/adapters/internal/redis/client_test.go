package redis

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/servers"
	"ordeal/servers/adapters/internal/fakeserver"
	"ordeal/workloads"
)

// startServer starts a server that sends the given replies, by command. It records any other
// command and closes the connection in place of the reply. Arguments must not contain newlines.
func startServer(t *testing.T, replies map[string]string) fakeserver.Server {
	replies["HELLO"], replies["PING"] = "-ERR unknown command", "+PONG"
	return fakeserver.Start(t, func(conn net.Conn, record func(string)) {
		lines := bufio.NewScanner(conn)
		for lines.Scan() {
			var n int
			_, _ = fmt.Sscanf(lines.Text(), "*%d", &n)
			var args []string
			for len(args) < n && lines.Scan() && lines.Scan() { // a length precedes each argument
				args = append(args, lines.Text())
			}
			command := strings.ToUpper(args[0])
			if whole := strings.Join(args, " "); replies[whole] != "" {
				command = whole // a reply to these very arguments takes precedence
			}
			if replies[command] == "" {
				record(command)
				return
			}
			_, _ = io.WriteString(conn, replies[command]+"\r\n")
		}
		_ = lines.Err() // the client may reset its connection
	})
}

func setKey([]workloads.Value) []checker.KV { return []checker.KV{{Key: "k", Value: "v"}} }

// TestWriteIsSentOnce closes the connection in place of the response to each write.
func TestWriteIsSentOnce(t *testing.T) {
	t.Parallel()
	server := startServer(t, map[string]string{})
	host, port, _ := net.SplitHostPort(server.Addr)
	sentinel := startServer(t, map[string]string{"SENTINEL": "*2\r\n+" + host + "\r\n+" + port})
	for _, o := range []clientOptions{{}, {Sentinel: sentinel.Addr, Master: "m"}} {
		c := mustClient(t, server.Addr, o)
		_, appendErr := c.Append(t.Context(), "s", "v")
		for _, err := range []error{appendErr, c.Put(t.Context(), "k", "v"), c.Delete(t.Context(), "k")} {
			require.Error(t, err)
			require.NotErrorIs(t, err, workloads.ErrNoEffect)
		}
		c.Close()
	}
	require.Equal(t, []string{"XADD", "SET", "DEL", "XADD", "SET", "DEL"}, server.Stop())
	require.ErrorIs(t, mustClient(t, server.Addr, clientOptions{}).Put(t.Context(), "k", "v"), workloads.ErrNoEffect,
		"the connection is refused")
}

func mustClient(t *testing.T, addr string, o clientOptions) *client {
	c, err := newClient(addr, o)
	require.NoError(t, err)
	return c
}

func TestOutcomeOfErrorReply(t *testing.T) {
	t.Parallel()
	for reply, noEffect := range map[string]bool{
		"-READONLY replica":    true,
		"-ERR unknown command": true,
		"-ERR leadership lost": false,
	} {
		c := mustClient(t, startServer(t, map[string]string{"SET": reply}).Addr, clientOptions{})
		err := c.Put(t.Context(), "k", "v")
		c.Close()
		require.Error(t, err, "%q", reply)
		require.Equal(t, noEffect, errors.Is(err, workloads.ErrNoEffect), "%q: %v", reply, err)
	}
}

func TestOutcomeOfExec(t *testing.T) {
	t.Parallel()
	for reply, noEffect := range map[string]bool{
		"":                     false,
		"*1\r\n-ERR failed":    false,
		"*-1":                  true,
		"-EXECABORT discarded": true,
	} {
		server := startServer(t, map[string]string{
			"WATCH": "+OK",
			"MGET":  "*1\r\n$-1",
			"MULTI": "+OK",
			"SET":   "+QUEUED",
			"EXEC":  reply,
		})
		c := mustClient(t, server.Addr, clientOptions{})
		_, err := c.Transact(t.Context(), []string{"k"}, setKey)
		c.Close()
		require.Error(t, err, "%q", reply)
		require.Equal(t, noEffect, errors.Is(err, workloads.ErrNoEffect), "%q: %v", reply, err)
	}
}

// TestUnknownMaster checks that a sentinel's nil reply is not mistaken for a missing key.
func TestUnknownMaster(t *testing.T) {
	t.Parallel()
	sentinel := startServer(t, map[string]string{"SENTINEL": "*-1"})
	_, err := mustClient(t, "localhost:1", clientOptions{Sentinel: sentinel.Addr, Master: "m"}).Get(t.Context(), "k")
	require.ErrorContains(t, err, "no master named m")
}

// TestSelfConnection checks that a client connected to itself does not treat its own command as a
// successful reply.
func TestSelfConnection(t *testing.T) {
	t.Parallel()
	echo := fakeserver.Start(t, func(conn net.Conn, _ func(string)) { _, _ = io.Copy(conn, conn) })
	c := mustClient(t, echo.Addr, clientOptions{})
	defer c.Close()
	require.ErrorIs(t, c.Put(t.Context(), "k", "v"), workloads.ErrNoEffect)
	require.ErrorIs(t, c.Delete(t.Context(), "k"), workloads.ErrNoEffect)
	_, err := c.Transact(t.Context(), []string{"k"}, nil)
	require.Error(t, err)
}

func TestInvalidOptions(t *testing.T) {
	t.Parallel()
	for _, o := range []clientOptions{{Sentinel: "localhost:2"}, {Master: "m"}} {
		_, err := newClient("localhost:1", o)
		require.Error(t, err, "%+v", o)
	}
}

// Package spec finds these methods at run time, so a wrong signature would go unnoticed.
var _ interface {
	servers.Ready
	servers.LeaderReporter
	servers.Maintenance
} = replicatedClient{}

var _ interface {
	servers.Ready
	servers.Setup
	servers.Shards
	servers.Redirected
	servers.Maintenance
} = clusterClient{}
