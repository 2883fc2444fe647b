package real

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// fakeConn is a connection from a given host that records whether it was closed.
type fakeConn struct {
	net.Conn
	host   string
	closed bool
}

func (f *fakeConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(f.host), Port: 1} }
func (f *fakeConn) Close() error         { f.closed = true; return nil }

// TestSilentConnsAreEvicted checks that a full limiter evicts its oldest silent connection but
// never an active one, and that no host can take all slots.
func TestSilentConnsAreEvicted(t *testing.T) {
	t.Parallel()
	limiter := NewConnLimiter(8)
	var all []*fakeConn
	enter := func(host string) *LimitedConn {
		c := &fakeConn{host: host}
		all = append(all, c)
		return limiter.Acquire(c)
	}
	for range 6 {
		enter("10.0.0.1").MarkActive()
	}
	require.Nil(t, enter("10.0.0.1"), "one host may use only three quarters of the slots")
	first, second := enter("10.0.0.2"), enter("10.0.0.3")
	require.NotNil(t, first)
	require.NotNil(t, second)
	require.Nil(t, enter("10.0.0.1"), "a host at its limit must not evict other hosts' connections")
	third := enter("10.0.0.4")
	require.NotNil(t, third)
	require.True(t, first.conn.(*fakeConn).closed, "the oldest silent connection is evicted")
	require.False(t, second.conn.(*fakeConn).closed, "only one connection is evicted")
	first.Release()
	second.MarkActive()
	third.MarkActive()
	require.Nil(t, enter("10.0.0.5"), "there is no silent connection to evict")
	second.Release()
	second.Release()
	require.NotNil(t, enter("10.0.0.5"))
	require.Equal(t, 8, limiter.open)
	require.Equal(t, map[string]int{"10.0.0.1": 6, "10.0.0.4": 1, "10.0.0.5": 1}, limiter.perHost)
}

// TestLimitListener checks that a connection can be evicted only until data has been read from it.
func TestLimitListener(t *testing.T) {
	t.Parallel()
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	l := LimitListener(plain, 1)
	defer l.Close()
	dial := func() (client, server net.Conn) {
		client, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		server, err = l.Accept()
		require.NoError(t, err)
		return client, server
	}
	silent, _ := dial()
	client, server := dial()
	_, err = silent.Read(make([]byte, 1))
	require.Error(t, err, "the silent connection must be evicted")
	_, err = client.Write([]byte("a"))
	require.NoError(t, err)
	_, err = server.Read(make([]byte, 1))
	require.NoError(t, err)
	late, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	go func() { _, _ = l.Accept() }()
	_, err = late.Read(make([]byte, 1))
	require.Error(t, err, "no slot is available")
	require.NoError(t, server.Close())
}
