package daemon

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/pd"
)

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
	data := filepath.Join(dir, RolePD.nodeName(1))
	require.NoError(t, os.MkdirAll(data, 0o755))

	earlier := Topology{Cluster: 1<<32 + 1, PD: []NodeAddrs{{ID: 1}}}
	c := &LocalCluster{Topology: earlier}
	o := LocalOptions{Dir: dir, Rebuild: pd.NextRebuild(earlier.Cluster, 0), Out: io.Discard}
	require.ErrorIs(t, c.resumePD(o, earlier), syscall.ENAMETOOLONG)
	require.DirExists(t, data)
}
