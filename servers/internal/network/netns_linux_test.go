package network

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// sourceAddress connects a socket of a node, and returns its local IP address.
func (n *namespaces) sourceAddress(node int, protocol, to string) (ip string, err error) {
	err = n.runInNode(node, func() error {
		c, err := net.Dial(protocol, to)
		if err != nil {
			return err
		}
		defer c.Close()
		ip, _, err = net.SplitHostPort(c.LocalAddr().String())
		return err
	})
	return ip, err
}

// TestDefaultRoute checks that a node can find its own address, and does not wait for other
// networks.
func TestDefaultRoute(t *testing.T) {
	t.Parallel()
	const node = 40
	n := useNamespaces(t)
	if rules, err := n.handle.RuleList(unix.AF_INET); err != nil || len(rules) == 0 {
		t.Skip("no routing rules: ", err)
	}
	ip, err := n.sourceAddress(node, "udp", "192.0.2.1:80")
	require.NoError(t, err)
	require.Equal(t, address(node).String(), ip)
	_, err = n.sourceAddress(node, "tcp", "192.0.2.1:80")
	require.ErrorIs(t, err, unix.ENETUNREACH)
	_, err = n.sourceAddress(node, "udp", "192.0.2.1:53")
	require.ErrorIs(t, err, unix.ENETUNREACH)
}

// TestLoopback checks that a node has the loopback addresses.
func TestLoopback(t *testing.T) {
	t.Parallel()
	const node = 41
	n := useNamespaces(t)
	_, err := n.sourceAddress(node, "udp", "127.0.0.1:53")
	require.NoError(t, err)
	if _, err := n.sourceAddress(Clients, "udp", "[::1]:53"); err != nil {
		t.Skip("no IPv6: ", err)
	}
	_, err = n.sourceAddress(node, "udp", "[::1]:53")
	require.NoError(t, err)
}
