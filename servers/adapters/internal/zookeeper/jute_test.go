package zookeeper

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFrames(t *testing.T) {
	t.Parallel()
	var wire bytes.Buffer
	require.NoError(t, frame(nil).int32(-2).int64(1<<40).bytes("ab").bytes("").send(&wire))
	require.Equal(t, "\x00\x00\x00\x16\xff\xff\xff\xfe"+
		"\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x02ab\x00\x00\x00\x00",
		wire.String())
	p, err := receive(&wire)
	require.NoError(t, err)
	require.Equal(t, int32(-2), p.int32())
	require.Equal(t, int64(1<<40), p.int64())
	require.Equal(t, "ab", p.bytes())
	require.Equal(t, "", p.bytes())
	require.NoError(t, p.err)
	require.Zero(t, p.int64())
	require.Error(t, p.err, "the message is exhausted")

	for _, broken := range []string{"", "\x00\x00", "\x00\x00\x00\x05ab", "\xff\xff\xff\xff"} {
		_, err := receive(bytes.NewBufferString(broken))
		require.Error(t, err, "%q", broken)
	}
	for _, malformed := range []string{"\x00\x00\x00\x03ab", "\xff\xff\xff\xfeab", "\x7f\xff\xff\xffab"} {
		p := &decoder{rest: []byte(malformed)}
		require.Empty(t, p.bytes())
		require.Error(t, p.err, "%q", malformed)
	}
}

func FuzzFrames(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x06\x00\x00\x00\x02ab"))
	f.Add([]byte("\x00\x00\x00\x04\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, wire []byte) {
		p, err := receive(bytes.NewReader(wire))
		if err != nil {
			return
		}
		for range 10 {
			require.LessOrEqual(t, len(p.bytes()), len(wire))
		}
	})
}
