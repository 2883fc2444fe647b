package spec

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
)

func TestProtocolDefaults(t *testing.T) {
	t.Parallel()
	protocol := fakeProtocol.Defaults(`
bin:
start: $BIN $GREETING
nodes: 4
services: {helper: {bin: , start: $BIN, faults: all}}
client: {port: 1}
`).Variable("GREETING", func(n *servers.Node) (string, error) { return "hello-" + n.Name, nil })
	load := func(text string) (*Adapter, error) {
		path := filepath.Join(t.TempDir(), "ordeal.yaml")
		require.NoError(t, os.WriteFile(path, []byte(text+"\nclient: {protocol: fake}"), 0o644))
		return Load(path, protocol)
	}

	a, err := load("bin: ls\nnodes: 2\nservices: {helper: {bin: cat, faults: network}}")
	require.NoError(t, err)
	require.Equal(t, 2, a.Traits().Nodes)
	require.Equal(t, "network", a.file.Services["helper"].Faults)
	for i, want := range [][]string{{"ls", "hello-n1"}, {"cat"}} {
		cmd, err := a.Command(servers.ExampleNodes(a, 1, servers.Settings{})[i])
		require.NoError(t, err)
		require.Equal(t, want, cmd.Args)
	}

	_, err = load("nodes: 2")
	require.ErrorContains(t, err, ":2: protocol fake needs the key bin\n")
	require.ErrorContains(t, err, ":2: protocol fake needs the key services.helper.bin")
}
