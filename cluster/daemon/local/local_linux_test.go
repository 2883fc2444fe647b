package local

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/daemon"
	"ordeal/pd"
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

// TestRebuildWithoutBackupDir checks that the data of a member stays in place if the directory that
// is meant to receive it cannot be created.
func TestRebuildWithoutBackupDir(t *testing.T) {
	t.Chdir(t.TempDir()) // a wrong move would use a relative path

	// Permissions do not stop root, so make the path too long for any name much longer than "pd1".
	const room = 16
	dir := t.TempDir()
	for len(dir) < syscall.PathMax-room {
		dir = filepath.Join(dir, strings.Repeat("d", room/2))
	}
	data := filepath.Join(dir, daemon.RolePD.NodeName(1))
	require.NoError(t, os.MkdirAll(data, 0o755))

	earlier := daemon.Topology{Cluster: 1<<32 + 1, PD: []daemon.NodeAddrs{{ID: 1}}}
	o := Options{Dir: dir, Rebuild: pd.NextRebuild(earlier.Cluster, 0), Out: io.Discard}
	c := &Cluster{Topology: earlier, options: o}
	require.ErrorIs(t, c.resumePD(earlier), syscall.ENAMETOOLONG)
	require.DirExists(t, data)
}

func TestLocalRemedy(t *testing.T) {
	t.Parallel()
	message := "000007.sst is missing" + daemon.RemedyIntro + "run `ordeal ctl remove-member pd3`"
	local := withLocalRemedy(message, "cluster", daemon.RolePD, 3)
	require.Contains(t, local, "000007.sst is missing")
	require.Contains(t, local, "rebuilds PD")
	require.NotContains(t, local, "remove-member")
	require.Equal(t, "other", withLocalRemedy("other", "cluster", daemon.RoleStore, 1))
}
