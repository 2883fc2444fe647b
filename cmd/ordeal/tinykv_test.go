package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
)

// writeFakeTinyKV returns the directory of a module with the programs of testdata/tinykv. It requires the
// same modules as Ordeal, so that it shares their compiled packages.
func writeFakeTinyKV(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), "tinykv")
	for _, library := range []string{"config", "runner"} {
		require.NoError(t, os.CopyFS(filepath.Join(dir, library), os.DirFS("testdata/tinykv/"+library)))
	}
	copyFile := func(from, to string, replacements ...string) {
		text, err := os.ReadFile(filepath.Join("..", "..", from))
		require.NoError(t, err)
		changed := strings.NewReplacer(replacements...).Replace(string(text))
		require.NoError(t, os.WriteFile(filepath.Join(dir, to), []byte(changed), 0o644))
	}
	copyFile("go.mod", "go.mod", "module ordeal", "module tinykv")
	copyFile("go.sum", "go.sum")
	for _, program := range []string{"kv", "scheduler"} {
		require.NoError(t, os.CopyFS(filepath.Join(dir, program), os.DirFS("testdata/tinykv/node")))
		for _, name := range []string{"codec.go", "messages.go"} {
			copyFile("servers/adapters/internal/tinykv/"+name, filepath.Join(program, name), "package tinykv", "package main")
		}
	}
	const file = "build: ./kv\nservices: {scheduler: {build: ./scheduler}}\nclient: {protocol: tinykv}\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "ordeal.yaml"), []byte(file), 0o644))
	return dir
}

// TestDefaultsOfTinyKV checks that a correct TinyKV passes with the defaults of its protocol, which must
// suit the values that runs write, and that its regions change as the faults request.
func TestDefaultsOfTinyKV(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t)
	t.Parallel()
	dir := writeFakeTinyKV(t)
	code, stdout, stderr := ordeal(t, dir, "test", "-seeds=1", "-workload=register", "-shrink=0")
	require.Equal(t, cli.ExitOK, code, stdout+stderr)
	require.NotContains(t, stderr, "cannot be written")

	const changes = "+1s transfer-leader region(0) to(0)\n+3s conf-change add region(0) on(0)\n+5s split region(0)\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "changes"), []byte(changes), 0o644))
	code, stdout, stderr = ordeal(t, dir, "test", "-schedule=changes", "-workload=register", "-duration=8s",
		"-simulated", "-check=false", "-v")
	require.Equal(t, cli.ExitOK, code, stdout+stderr)
	// The ending adds further transfers.
	for _, family := range []string{`conf-change +1 +1`, `split +1 +1`, `transfer-leader +[1-9]\d* +\d+`} {
		require.Regexp(t, `(?m)^`+family+` +0 `, stdout)
	}
	require.Contains(t, stdout, "changes under load: 1 leader transfer")
}
