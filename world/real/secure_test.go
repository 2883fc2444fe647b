package real

import (
	"bufio"
	"crypto/tls"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/framing"
	"ordeal/internal/secure"
	"ordeal/internal/testutil"
	"ordeal/world"
)

// TestUnauthorizedPeersAreRejected checks that a peer with no certificate, another cluster's
// certificate or a client certificate is rejected with an explanatory error.
func TestUnauthorizedPeersAreRejected(t *testing.T) {
	t.Parallel()
	ours, stranger := testutil.NewAuthority(t), testutil.NewAuthority(t)
	config := func(a *testutil.Authority, role string) (c Config) {
		i, err := secure.Open(a.Issue(t, role))
		require.NoError(t, err)
		c.Accept, c.Dial = i.PeerConfigs()
		return c
	}
	w := newWorld(t, config(ours, "node"))
	addNode(t, w, 1, nil, bootWith(stepFunc(echo)))
	call := func(c Config) error {
		other := newWorld(t, c)
		other.SetAddr(1, w.Addr(1))
		got := make(chan error, 1)
		other.Go(clientNode, "c", func(p world.Proc) {
			_, err := p.Call(addr(1), []byte("a"), time.Second)
			got <- err
		})
		return await(t, got)
	}
	require.NoError(t, call(config(ours, "node")))
	require.NoError(t, call(config(ours, "administer")))
	untrusted := config(stranger, "node")
	untrusted.Dial = func() *tls.Config {
		c := config(stranger, "node").Dial()
		c.RootCAs = config(ours, "node").Dial().RootCAs
		return c
	}
	for _, row := range []struct {
		c   Config
		why string
	}{
		{config(ours, "write"), "rejected this process's certificate"},
		{untrusted, "rejected this process's certificate"},
		{config(stranger, "node"), "needs a certificate for that address"},
		{Config{}, "only one side uses TLS"},
	} {
		var why atomic.Value
		row.c.Refused = func(_ world.NodeID, err error) { why.Store(err.Error()) }
		other := newWorld(t, row.c)
		other.SetAddr(1, w.Addr(1))
		got := make(chan error, 1)
		other.Go(clientNode, "c", func(p world.Proc) {
			for {
				_, err := p.Call(addr(1), []byte("a"), time.Second)
				if said, _ := why.Load().(string); err == nil || strings.Contains(said, row.why) {
					got <- err
					return
				}
				p.Sleep(time.Millisecond)
			}
		})
		require.Error(t, await(t, got), row.why)
	}
}

// TestAdministratorsSendNoMessages checks that only nodes may send one-way messages, which carry
// Raft traffic.
func TestAdministratorsSendNoMessages(t *testing.T) {
	t.Parallel()
	ours := testutil.NewAuthority(t)
	node, err := secure.Open(ours.Issue(t, "node"))
	require.NoError(t, err)
	admin, err := secure.Open(ours.Issue(t, "administer"))
	require.NoError(t, err)
	var cfg Config
	cfg.Accept, _ = node.PeerConfigs()
	w := newWorld(t, cfg)
	addNode(t, w, 1, nil, bootWith(stepFunc(echo)))
	c, err := tls.Dial("tcp", w.Addr(1), admin.Client())
	require.NoError(t, err)
	defer c.Close()
	r, out := bufio.NewReader(c), bufio.NewWriter(c)
	ask := func(frames ...*frame) error {
		for _, f := range frames {
			require.NoError(t, writeFrame(out, f))
		}
		require.NoError(t, out.Flush())
		_, err := readFrame(r, FrameBytesMaxDefault)
		return err
	}
	require.NoError(t, ask(hello{from: 2, to: 1}.frame()))
	require.NoError(t, ask(&frame{kind: framing.Request, call: 1}))
	require.Error(t, ask(&frame{kind: framing.Message}, &frame{kind: framing.Request, call: 2}),
		"the connection must be closed")
}

// TestCertificateMustMatchAddress checks that a node is rejected if its certificate does not
// cover the dialed IP address.
func TestCertificateMustMatchAddress(t *testing.T) {
	t.Parallel()
	ours := testutil.NewAuthority(t)
	call := func(at net.IP) (refused, err error) {
		server, err := secure.Open(ours.Issue(t, "node", at))
		require.NoError(t, err)
		client, err := secure.Open(ours.Issue(t, "node"))
		require.NoError(t, err)
		var here, there Config
		there.Accept, _ = server.PeerConfigs()
		_, here.Dial = client.PeerConfigs()
		here.Refused = func(_ world.NodeID, err error) { refused = err }
		w, other := newWorld(t, there), newWorld(t, here)
		addNode(t, w, 1, nil, bootWith(stepFunc(echo)))
		other.SetAddr(1, w.Addr(1))
		got := make(chan error, 1)
		other.Go(clientNode, "c", func(p world.Proc) {
			_, err := p.Call(addr(1), []byte("a"), time.Second)
			got <- err
		})
		err = await(t, got)
		return refused, err
	}
	_, err := call(net.IPv4(127, 0, 0, 1))
	require.NoError(t, err)
	refused, err := call(net.IPv4(10, 0, 0, 1))
	require.ErrorIs(t, err, world.ErrRefused)
	require.ErrorContains(t, refused, "needs a certificate for that address")
	require.ErrorContains(t, refused, "certificate is valid for 10.0.0.1, not 127.0.0.1")
}
