package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cmd/internal/scaffold"
	"ordeal/harness/search/cli"
)

// TestInit checks that init finds the main package and writes a file that test accepts.
func TestInit(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "mydb")
	for name, text := range map[string]string{
		"go.mod":        "module mydb",
		"cmd/mydb/a.go": "package main",
	} {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	expect := func(want int, text string, args ...string) {
		code, stdout, stderr := ordeal(t, dir, args...)
		require.Equal(t, want, code, stderr)
		require.Contains(t, stdout+stderr, text)
	}
	expect(cli.ExitUsage, "run `ordeal init`", "test")
	expect(cli.ExitOK, "wrote ordeal.schema.json, ordeal.yaml", "init")
	expect(cli.ExitOK, "-check", "help", "test")

	file := filepath.Join(dir, "ordeal.yaml")
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Contains(t, string(text), "\nbuild: {package: ./cmd/mydb}")
	require.NoError(t, os.WriteFile(file, append([]byte("\nnode: 1\n"), text...), 0o644))
	expect(cli.ExitUsage, `ordeal.yaml:2: unknown key "node"`, "test")

	// A second init refreshes the schema, and keeps the edited file.
	schema := filepath.Join(dir, scaffold.SchemaFile)
	require.NoError(t, os.WriteFile(schema, []byte("{}"), 0o644))
	expect(cli.ExitOK, "ordeal.yaml already exists and is unchanged", "init")
	expect(cli.ExitUsage, `ordeal.yaml:2: unknown key "node"`, "test")
	text, err = os.ReadFile(schema)
	require.NoError(t, err)
	require.Equal(t, scaffold.Schema, string(text))
}

func TestInitFindsNestedModule(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "cmd/db"), 0o755))
	for name, text := range map[string]string{"go.mod": "module lib", "a.go": "package lib", "cmd/db/go.mod": "module db", "cmd/db/a.go": "package main"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	code, _, stderr := ordeal(t, dir, "init")
	require.Equal(t, cli.ExitOK, code, stderr)
	text, err := os.ReadFile(filepath.Join(dir, "ordeal.yaml"))
	require.NoError(t, err)
	require.Contains(t, string(text), "\nbuild: {package: ./cmd/db}")
}

// TestExampleFilesAreValid loads each ordeal.yaml in examples, and those of the correct servers, which
// only the nightly workflow runs.
func TestExampleFilesAreValid(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"/examples", "/servers/testdata/engines"} {
		files, err := filepath.Glob(root + dir + "/*/ordeal.yaml")
		require.NoError(t, err)
		require.NotEmpty(t, files)
		for _, file := range files {
			code, _, stderr := ordeal(t, ".", "test", file, "-h")
			require.Equal(t, cli.ExitOK, code, stderr)
		}
	}
}
