package scaffold

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"ordeal/harness/adapters/spec"
	"ordeal/harness/process"
)

// write creates a file and its directory.
func write(t *testing.T, dir, name, text string) {
	t.Helper()
	file := filepath.Join(dir, name)
	require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
}

// load loads text as the ordeal.yaml of dir, with a stand-in for the etcd client. It also checks
// that editors find the schema, and that the text matches it.
func load(t *testing.T, dir, text string) *spec.Adapter {
	t.Helper()
	etcd := spec.NewProtocol("etcd", func(string, struct{}) (idleClient, error) { return idleClient{}, nil })
	text = strings.Replace(text, "CHOOSE", "etcd", 1)
	write(t, dir, "ordeal.yaml", text)
	adapter, err := spec.Load(filepath.Join(dir, "ordeal.yaml"), etcd)
	require.NoError(t, err, text)
	require.NoError(t, validate(t, text), text)
	require.True(t, strings.HasPrefix(text, SchemaLine+"\n"), text)
	return adapter
}

// idleClient is a client that can only be closed.
type idleClient struct{ process.Client }

// Close implements process.Client.
func (idleClient) Close() {}

// TestGenerate runs the files in testdata, each in a directory of its own. The commands are:
//
//	mains DIR...  creates a module with these main packages
//	file PATH     creates or replaces a file
//	generate      checks that the result loads, and prints its keys and notes
func TestGenerate(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "testdata", func(t *testing.T, file string) {
		t.Parallel()
		dir := t.TempDir()
		datadriven.RunTest(t, file, func(t *testing.T, d *datadriven.TestData) string {
			switch d.Cmd {
			case "mains":
				write(t, dir, "go.mod", "module example.com/pantry\n")
				for _, arg := range d.CmdArgs {
					write(t, dir, arg.Key+"/main.go", "package main\nfunc main() {}\n")
				}
			case "file":
				write(t, dir, d.CmdArgs[0].Key, d.Input+"\n")
			case "generate":
				return summarize(t, dir)
			default:
				d.Fatalf(t, "unknown command %q", d.Cmd)
			}
			return ""
		})
	})
}

func TestTinyKVIsRecognized(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, dir, "go.mod", "module "+tinyKVModule+"\n")
	result, err := Generate(t.Context(), dir, StockClient)
	require.NoError(t, err)
	require.True(t, result.IsComplete)
	require.Contains(t, result.Text, "client: {protocol: tinykv}")
}

// summarize returns the keys, the candidates for build, and the notes that dir results in.
func summarize(t *testing.T, dir string) string {
	result, err := Generate(t.Context(), dir, StockClient)
	require.NoError(t, err)
	load(t, dir, strings.Replace(result.Text, "# build: ", "build: ", 1))
	keys := regexp.MustCompile(`(?m)^([^#\n]|# build: ).*\n`).FindAllString(result.Text, -1)
	summary := trailingComment.ReplaceAllString(strings.Join(keys, ""), "")
	for _, note := range result.Notes {
		require.Contains(t, strings.ReplaceAll(result.Text, "\n#   ", " "), note)
		summary += "note: " + note + "\n"
	}
	return summary
}

// TestClients checks that each client is valid and has the server's port.
func TestClients(t *testing.T) {
	t.Parallel()
	for name, client := range map[string]Client{"stock": StockClient, "python": PythonClient, "go": GoClient} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			write(t, dir, "Dockerfile", "FROM alpine\nEXPOSE 4100\nCMD pantry")
			write(t, dir, "testclient/main.go", "package main")
			result, err := Generate(t.Context(), dir, client)
			require.NoError(t, err)
			require.Regexp(t, `\nclient: .*4100`, result.Text)
			load(t, dir, result.Text)
		})
	}
}

// TestRoundTrip checks that special characters reach the server as they would in a container.
func TestRoundTrip(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, dir, "compose.yaml", `
services:
  db1: {image: db, command: [seq, db1x, "a b", "it's", "", "$$ID", "|", "#: {"], environment: {A: '"$${B}": #'}}
  db2: {image: db, command: [seq, db2x, "a b", "it's", "", "$$ID", "|", "#: {"], environment: {A: '"$${B}": #'}}
`)
	result, err := Generate(t.Context(), dir, StockClient)
	require.NoError(t, err)
	adapter := load(t, dir, result.Text)
	cmd, err := adapter.Command(process.ExampleNodes(adapter, 2, process.Settings{})[1])
	require.NoError(t, err)
	require.Equal(t, []string{"seq", "db2x", "a b", "it's", "", "$ID", "|", "#: {"}, cmd.Args)
	require.Equal(t, `A="${B}": #`, cmd.Env[len(cmd.Env)-1])
}

// TestNodesMax checks that the copy of the limit is current.
func TestNodesMax(t *testing.T) {
	t.Parallel()
	require.Equal(t, process.NodesMax, nodesMax)
}
