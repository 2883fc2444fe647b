package scaffold

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
	"ordeal/servers/adapters/spec"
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
type idleClient struct{ servers.Client }

// Close implements servers.Client.
func (idleClient) Close() {}

func TestProgramOfAProject(t *testing.T) {
	t.Parallel()
	const program = "package main\n"
	for name, c := range map[string]struct {
		files map[string]string
		// lines is a part of the file, and note a part of its notes.
		lines, note string
	}{
		"no Go":         {files: map[string]string{"server.py": ""}, lines: "\nbin: myserver"},
		"root":          {files: map[string]string{"go.mod": "module db", "a.go": program}, lines: "\nbuild: {package: .}\n"},
		"no module":     {files: map[string]string{"db/a.go": program}, lines: "{package: ./db}", note: "go mod init"},
		"nested module": {files: map[string]string{"a b/go.mod": "module db", "a b/a.go": program}, lines: `"./a b"}`},
		"example":       {files: map[string]string{"go.mod": "module db", "_examples/a.go": program}, lines: "./_examples}"},
		"several": {
			files: map[string]string{"go.mod": "module db", "cli/a.go": program, "db/a.go": program},
			lines: "\n# build: {package: ./cli}\n# build: {package: ./db}\n",
			note:  "uncomment the server's build line",
		},
		"ignored": {
			files: map[string]string{
				"go.mod":             "module db",
				"db/a.go":            program,
				"lib/a.go":           "package lib",
				"lib/generate.go":    "//go:build ignore\n\n" + program,
				"lib/a_test.go":      program,
				"_old/a.go":          program,
				"vendor/a/a.go":      program,
				"testclient/main.go": program,
			},
			lines: "\nbuild: {package: ./db}\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for file, text := range c.files {
				write(t, dir, file, text)
			}
			result, err := Generate(dir, StockClient)
			require.NoError(t, err)
			require.Contains(t, result.Text, c.lines)
			require.Equal(t, c.note == "", len(result.Notes) == 0, result.Notes)
			require.Contains(t, strings.Join(result.Notes, "\n"), c.note)
			load(t, dir, strings.Replace(result.Text, "# build: ", "build: ", 1))
		})
	}
}

func TestTinyKVIsRecognized(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, dir, "go.mod", "module "+tinyKVModule+"\n")
	result, err := Generate(dir, StockClient)
	require.NoError(t, err)
	require.True(t, result.IsComplete)
	require.Contains(t, result.Text, "client: {protocol: tinykv}")
}

// TestClients checks that each client is valid and has the server's port.
func TestClients(t *testing.T) {
	t.Parallel()
	for name, client := range map[string]Client{"stock": StockClient, "python": PythonClient, "go": GoClient} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			write(t, dir, "testclient/main.go", "package main")
			result, err := Generate(dir, client)
			require.NoError(t, err)
			require.Regexp(t, `\nclient: .*7000`, result.Text)
			load(t, dir, result.Text)
		})
	}
}
