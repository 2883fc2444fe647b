package zookeeper

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFind(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	lib := filepath.Join(dir, "lib")
	script := filepath.Join(dir, "start")
	require.NoError(t, os.Mkdir(lib, 0o755))
	_, _, err := findInstallation(dir)
	require.ErrorContains(t, err, "neither a directory with ZooKeeper's jar files nor a start script")

	require.NoError(t, os.WriteFile(filepath.Join(lib, "zookeeper-3.9.3.jar"), nil, 0o644))
	require.NoError(t, os.WriteFile(script, nil, 0o755))
	for _, bin := range []string{dir, lib} {
		classes, start, err := findInstallation(bin)
		require.NoError(t, err)
		require.Equal(t, lib+"/*", classes)
		require.Empty(t, start)
	}
	_, start, err := findInstallation(script)
	require.NoError(t, err)
	require.Equal(t, script, start)
}
