package sqldb

import (
	"encoding/binary"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
	"ordeal/servers/adapters/internal/fakeserver"
	"ordeal/workloads"
)

// servePostgres accepts any login and reports that each statement changed a row. It records the
// first word of each statement, and closes the connection in place of the response to a commit.
func servePostgres(conn net.Conn, record func(string)) {
	// receive reads a message whose header has the given size and ends with the message's length.
	receive := func(headerSize int) (string, bool) {
		header := make([]byte, headerSize)
		if _, err := io.ReadFull(conn, header); err != nil {
			return "", false
		}
		body := make([]byte, binary.BigEndian.Uint32(header[headerSize-4:])-4)
		_, err := io.ReadFull(conn, body)
		return strings.TrimSuffix(string(body), "\x00"), err == nil && len(body) > 0
	}
	send := func(kind byte, body string) {
		_, _ = conn.Write(append(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(body)+4)), body...))
	}
	receive(4)
	send('R', "\x00\x00\x00\x00") // authenticated
	send('Z', "I")                // ready, outside of a transaction
	for statement, ok := receive(5); ok; statement, ok = receive(5) {
		verb, _, _ := strings.Cut(statement, " ")
		record(verb)
		switch verb {
		case "COMMIT":
			return
		case "BEGIN":
			send('C', "BEGIN\x00")
		default:
			send('C', verb+" 1\x00")
		}
		send('Z', "T") // ready, in a transaction
	}
}

// TestWriteIsSentOnce closes the connection in place of the response to each commit.
func TestWriteIsSentOnce(t *testing.T) {
	t.Parallel()
	server := fakeserver.Start(t, servePostgres)
	c, err := newClient("postgres://test@"+server.Addr+"/test?sslmode=disable", clientOptions{Driver: "postgres"})
	require.NoError(t, err)
	defer c.Close()
	for _, err := range []error{c.Put(t.Context(), "k", "v"), c.Delete(t.Context(), "k")} {
		require.Error(t, err)
		require.NotErrorIs(t, err, workloads.ErrNoEffect)
	}
	require.Equal(t, []string{"BEGIN", "UPDATE", "COMMIT", "BEGIN", "DELETE", "COMMIT"}, server.Stop())
	require.ErrorIs(t, c.Put(t.Context(), "k", "v"), workloads.ErrNoEffect, "the connection is refused")
}

func TestInvalidOptions(t *testing.T) {
	t.Parallel()
	for _, o := range []clientOptions{{}, {Driver: "mysql", Isolation: "none"}} {
		_, err := newClient("", o)
		require.Error(t, err, "%+v", o)
	}
}

// Package spec finds these methods at run time, so a wrong signature would go unnoticed.
var _ interface {
	servers.Setup
	servers.Ready
	servers.LeaderReporter
	servers.Views
	servers.Maintenance
} = postgresClient{}
