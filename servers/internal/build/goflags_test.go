package build

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/simproc/toolchain"
)

// TestGoFlags checks that a server has what `go build` would give it, besides what Ordeal adds.
func TestGoFlags(t *testing.T) {
	testutil.OnlySlow(t)
	dir := t.TempDir()
	old := time.Now().Add(-time.Hour)
	write := func(name, text string) {
		require.NoError(t, os.RemoveAll(filepath.Join(dir, name)))
		require.NoError(t, os.CopyFS(dir, fstest.MapFS{name: {Data: []byte(text)}}))
		require.NoError(t, os.Chtimes(filepath.Join(dir, name), old, old))
	}
	write("db/go.mod", "module db\ngo 1.22\n")
	write("db/main.go", "package main\nvar linked string\nfunc main() { print(tagged, linked, replaced()) }\n")
	write("db/tagged.go", "//go:build user && file\npackage main\nconst tagged = `tagged `\n")
	write("db/replaced.go", "package main\nfunc replaced() string { return `original` }\n")
	write("other/replaced.go", "package main\nfunc replaced() string {\n // gofail: var here int\n return ` 1` }\n")
	write("overlay.json", `{"Replace": {"replaced.go": "../other/replaced.go"}}`)

	own := toolchain.OwnGoFlags()
	write("go.env", own+` --tags=user -overlay=../overlay.json "-ldflags=all=-X 'main.linked=a b'" -ldflags=fmt=-w`)
	t.Setenv("GOENV", filepath.Join(dir, "go.env"))
	t.Setenv("GOFLAGS", "")
	require.Equal(t, own, toolchain.OwnGoFlags())

	p := Program{Name: "db", Dir: filepath.Join(dir, "db"), Package: ".", Tags: []string{"file"}}
	out := t.TempDir()
	check := func(simulated bool, want string) {
		executable, err := p.Build(out, simulated, io.Discard)
		require.NoError(t, err)
		printed, err := exec.Command(executable).CombinedOutput()
		require.NoError(t, err)
		require.Equal(t, want, string(printed))
	}
	if runtime.GOOS == "linux" {
		check(true /* simulated */, "tagged a b 1")
	}
	check(false /* simulated */, "tagged a b 1")
	require.Equal(t, []string{"here"}, Failpoints(filepath.Join(out, "db")))
	write("other/replaced.go", "package main\nfunc replaced() string { return ` 2` }\n")
	check(false /* simulated */, "tagged a b 2")
}
