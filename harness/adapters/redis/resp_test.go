package redis

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/workloads"
)

func TestReplies(t *testing.T) {
	t.Parallel()
	for wire, want := range map[string]any{
		"+OK\r\n":                              "OK",
		"-READONLY You can't write\r\n":        serverError("READONLY You can't write"),
		":-7\r\n":                              int64(-7),
		"$-1\r\n":                              nil,
		"$0\r\n\r\n":                           "",
		"$4\r\n\r\n\x00x\r\n":                  "\r\n\x00x",
		"*-1\r\n":                              nil,
		"*0\r\n":                               []any{},
		"*3\r\n:0\r\n$-1\r\n*1\r\n+a\r\n":      []any{int64(0), nil, []any{"a"}},
		"*2\r\n-ERR one of two\r\n$1\r\nb\r\n": []any{serverError("ERR one of two"), "b"},
	} {
		got, err := readReply(bufio.NewReader(strings.NewReader(wire)), maxDepth)
		require.NoError(t, err, "%q", wire)
		require.Equal(t, want, got, "%q", wire)
	}
	for _, wire := range []string{"", "+OK", "+OK\n", "\r\n", "$2\r\nab", "$2\r\nabc\r\n", "$-2\r\n", "$x\r\n", "*2\r\n:1\r\n",
		"$99999999999\r\n", "*99999999999\r\n", "!1\r\n", strings.Repeat("*1\r\n", 100)} {
		_, err := readReply(bufio.NewReader(strings.NewReader(wire)), maxDepth)
		require.Error(t, err, "%q", wire)
	}
}

// TestSelfConnection checks that a client connected to itself does not treat its own command as a
// successful reply.
func TestSelfConnection(t *testing.T) {
	t.Parallel()
	echo, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer echo.Close()
	go func() {
		for conn, err := echo.Accept(); err == nil; conn, err = echo.Accept() {
			_, _ = io.Copy(conn, conn)
			_ = conn.Close()
		}
	}()
	c := &client{master: link{resolve: fixedResolver(echo.Addr().String())}}
	c.reads = &c.master
	defer c.Close()
	require.ErrorIs(t, c.Put(t.Context(), "k", "v"), workloads.ErrNoEffect)
	require.ErrorIs(t, c.Delete(t.Context(), "k"), workloads.ErrNoEffect)
	_, err = c.Get(t.Context(), "k")
	require.Error(t, err)
}

// FuzzReplies checks that no input causes a panic or an allocation larger than the input.
func FuzzReplies(f *testing.F) {
	f.Add("*3\r\n:0\r\n$-1\r\n*1\r\n+a\r\n")
	f.Add("$4\r\n\r\n\x00x\r\n")
	f.Fuzz(func(t *testing.T, wire string) {
		resp, err := readReply(bufio.NewReader(strings.NewReader(wire)), maxDepth)
		if s, ok := resp.(string); ok && err == nil {
			require.Contains(t, wire, s)
		}
	})
}
