package daemon

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestReservedPortsAreNotGivenAway would see about 15 collisions if the ports were only closed.
func TestReservedPortsAreNotGivenAway(t *testing.T) {
	t.Parallel()
	reserved := map[string]bool{}
	for range 100 {
		addr, err := ReservePort(0)
		require.NoError(t, err)
		require.NotContains(t, reserved, addr)
		reserved[addr] = true
	}
	for range 1000 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		require.NoError(t, l.Close())
		require.NotContains(t, reserved, l.Addr().String())
	}
	for addr := range reserved {
		l, err := net.Listen("tcp", addr)
		require.NoError(t, err)
		_, err = ReservePort(l.Addr().(*net.TCPAddr).Port)
		require.ErrorContains(t, err, "in use")
		require.NoError(t, l.Close())
	}
}
