package live

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

func TestProxyConnObeysPartitions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type link struct{ from, to world.NodeID }
		var current atomic.Pointer[link]
		isCut := func(from, to world.NodeID) bool {
			cut := current.Load()
			return cut != nil && *cut == link{from, to}
		}
		node, proxy := net.Pipe()
		defer node.Close()
		conn := &proxyConn{Conn: proxy, route: proxyRoute{isCut: isCut, dialer: 1, target: 2}}
		go func() { // echoes one byte at a time
			for b := make([]byte, 1); ; {
				if _, err := conn.Read(b); err != nil {
					return
				}
				_, _ = conn.Write(b)
			}
		}()
		for cut, stalls := range map[link]bool{{1, 2}: true, {2, 1}: true, {1, 3}: false} {
			start := time.Now()
			current.Store(&cut)
			heal := time.AfterFunc(time.Second, func() { current.Store(nil) })
			_, err := node.Write([]byte{0})
			require.NoError(t, err)
			_, err = node.Read([]byte{0})
			require.NoError(t, err)
			require.Equal(t, stalls, time.Since(start) >= time.Second, cut)
			heal.Stop()
		}
	})
}
