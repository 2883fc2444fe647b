package process

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// closeCounter counts the calls of Close.
type closeCounter struct{ closes int }

func (c *closeCounter) Close() { c.closes++ }

func TestResourceLastsForOneRun(t *testing.T) {
	t.Parallel()
	create := func() *closeCounter { return new(closeCounter) }
	_, err := Resource(new(Node), create)
	require.ErrorIs(t, err, ErrNoRun)

	run := new(resources)
	first, err := Resource(&Node{resources: run}, create)
	require.NoError(t, err)
	second, err := Resource(&Node{resources: run}, create)
	require.NoError(t, err)
	require.Same(t, first, second)

	run.close()
	require.Equal(t, 1, first.closes)
	_, err = Resource(&Node{resources: run}, create)
	require.ErrorIs(t, err, ErrNoRun)
}

func TestProxyConnObeysPartitions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		links := newLinks(nil, nil)
		node, proxy := net.Pipe()
		defer node.Close()
		conn := &proxyConn{Conn: proxy, links: links, inbound: directedLink{from: 1, to: 2}}
		go func() { // echoes one byte at a time
			for b := make([]byte, 1); ; {
				if _, err := conn.Read(b); err != nil {
					return
				}
				_, _ = conn.Write(b)
			}
		}()
		for cut, stalls := range map[directedLink]bool{{1, 2}: true, {2, 1}: true, {1, 3}: false} {
			start := time.Now()
			links.Cut(cut.from, cut.to)
			heal := time.AfterFunc(time.Second, links.HealNetwork)
			_, err := node.Write([]byte{0})
			require.NoError(t, err)
			_, err = node.Read([]byte{0})
			require.NoError(t, err)
			require.Equal(t, stalls, time.Since(start) >= time.Second, cut)
			heal.Stop()
		}
	})
}
