package real

import (
	"fmt"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
)

// fakeConn is a connection from a given host that records whether it was closed.
type fakeConn struct {
	net.Conn
	host   string
	closed bool
}

func (f *fakeConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(f.host), Port: 1} }
func (f *fakeConn) Close() error         { f.closed = true; return nil }

func (f *fakeConn) Read(b []byte) (int, error) { return len(b), nil }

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

// fakeListener accepts the connections in a channel, and fails if there is none.
type fakeListener struct {
	net.Listener
	conns chan net.Conn
}

func (l fakeListener) Accept() (net.Conn, error) {
	if len(l.conns) == 0 {
		return nil, net.ErrClosed
	}
	return <-l.conns, nil
}

// TestLimitListener checks that connections that fall idle after a request lock out no others, from
// however many hosts they come.
func TestLimitListener(t *testing.T) {
	t.Parallel()
	const slots, flood = 16, 100
	for _, hosts := range []int{1, 2, 5, flood} {
		port := fakeListener{conns: make(chan net.Conn, 1)}
		l := LimitListener(port, slots)
		request := func(host string) *fakeConn {
			c := &fakeConn{host: host}
			port.conns <- c
			accepted, err := l.Accept()
			require.NoError(t, err, "%d hosts", hosts)
			_, err = accepted.Read(make([]byte, 1))
			require.NoError(t, err)
			return c
		}
		all := []*fakeConn{request("10.0.1.1")}
		for i := range flood {
			all = append(all, request(fmt.Sprint("10.0.0.", i%hosts)))
		}
		require.LessOrEqual(t, xslices.Count(all, func(c *fakeConn) bool { return !c.closed }), slots)
		require.Equal(t, hosts >= slots, all[0].closed, "hosts with more connections lose theirs first")
	}
}
