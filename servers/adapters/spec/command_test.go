package spec

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/servers"
)

// commandIn loads a file with the given keys in dir, and returns the command of its first node.
func commandIn(t *testing.T, dir, keys string, settings servers.Settings) (*exec.Cmd, error) {
	t.Helper()
	path := filepath.Join(dir, "ordeal.yaml")
	require.NoError(t, os.WriteFile(path, []byte(keys+"\nclient: {protocol: fake, port: 1}"), 0o644))
	a, err := Load(path, fakeProtocol)
	require.NoError(t, err)
	n := servers.ExampleNodes(a, 1, settings)[0]
	n.Dir = t.TempDir()
	return a.Command(n)
}

func TestFirstInstalledExecutableIsUsed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, name := range []string{"db-14", "db-15"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o755))
	}
	cmd, err := commandIn(t, dir, "bin: [no-such-db, ./db-*, sh]\nstart: $BIN", servers.Settings{})
	require.NoError(t, err)
	require.Equal(t, filepath.Join(dir, "db-15"), cmd.Path)

	_, err = commandIn(t, dir, "bin: [no-such-db, ./other-*]\nstart: $BIN", servers.Settings{})
	require.ErrorContains(t, err, `"no-such-db": executable file not found in $PATH; install it`)
	_, err = commandIn(t, dir, "start: no-such-db", servers.Settings{})
	require.ErrorContains(t, err, "start must begin with a program in PATH")
}

func TestUnprivileged(t *testing.T) {
	t.Parallel()
	const keys = "start: sh\nunprivileged: true"
	cmd, err := commandIn(t, t.TempDir(), keys, servers.Settings{})
	require.NoError(t, err)
	require.Equal(t, testutil.Linux && os.Geteuid() == 0, cmd.SysProcAttr != nil)
	_, err = commandIn(t, t.TempDir(), keys, servers.Settings{Simulated: true})
	require.EqualError(t, err, noSimulatedUsers)
}
