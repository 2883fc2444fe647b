package nats

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMessages(t *testing.T) {
	t.Parallel()
	var sent strings.Builder
	r := bufio.NewReader(strings.NewReader("INFO {}\r\n+OK\r\nPING\r\nMSG _INBOX.1 1 4\r\na\r\nb\r\nMSG x 1 back 0\r\n\r\n" +
		"HMSG y 1 12 13\r\nNATS/1.0\r\n\r\nz\r\n-ERR 'Stale Connection'\r\n"))
	for _, want := range []message{{"_INBOX.1", "", "", "a\r\nb"}, {"x", "back", "", ""}, {"y", "", "NATS/1.0\r\n\r\n", "z"}} {
		got, err := readMessage(r, &sent)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	_, err := readMessage(r, &sent)
	require.ErrorContains(t, err, "Stale Connection")
	require.Equal(t, "PONG\r\n", sent.String())

	for _, broken := range []string{"", "\r\n", "MSG\r\n", "MSG x 1\r\n", "MSG x 1 -1\r\n", "MSG x 1 99999999999\r\n\r\n",
		"MSG x 1 3\r\nab\r\n", "MSG x 1 1\r\nabc", "HMSG x 1 3 2\r\nab\r\n", "HMSG x 1 2\r\nab\r\n", "HELLO\r\n"} {
		_, err := readMessage(bufio.NewReader(strings.NewReader(broken)), io.Discard)
		require.Error(t, err, "%q", broken)
	}
}

func TestPublishes(t *testing.T) {
	t.Parallel()
	require.Equal(t, "PUB a b 3\r\nx\r\n\r\n", string(encodePublish("a", "b", "", "x\r\n")))
	require.Equal(t, "HPUB a b 18 19\r\nNATS/1.0\r\nA: b\r\n\r\nx\r\n", string(encodePublish("a", "b", "A: b", "x")))
}

func TestKeyEscaping(t *testing.T) {
	t.Parallel()
	require.Equal(t, "k0/r/1_-", escapeKey("k0/r/1_-"))
	require.Equal(t, "a=2eb=3d=20=2a=3e=ff", escapeKey("a.b= *>\xff"))
}

func FuzzMessages(f *testing.F) {
	f.Add("PING\r\nMSG _INBOX.1 1 4\r\na\r\nb\r\n")
	f.Add("HMSG y 1 12 13\r\nNATS/1.0\r\n\r\nz\r\n")
	f.Fuzz(func(t *testing.T, wire string) {
		m, err := readMessage(bufio.NewReader(strings.NewReader(wire)), io.Discard)
		if err == nil {
			require.Contains(t, wire, m.head+m.data)
		}
	})
}
