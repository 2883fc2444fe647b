package build

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
)

// TestAdjustableConstants checks that an environment variable overrides a constant, and that the
// build falls back to the original values if a constant cannot become a variable.
func TestAdjustableConstants(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module toy\n\ngo 1.16\n"), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(`package main

const (
	size = 64 // bytes
	slots = 2
)

func main() {
	const wait, unused = 5, 6
	var table [slots]int
	println(size+uint64(len(table)), wait)
}
`), 0o644))
	p := Program{Name: "toy", Dir: dir, Package: ".", Constants: []Constant{
		{Package: "main", Name: "size", Type: "uint64", Env: "SIZE"},
		{Package: "main", Name: "gone", Type: "int", Env: "GONE"},
		{Package: "other", Name: "slots", Type: "int", Env: "SIZE"},
	}}
	run := func(env string) (string, string) {
		var status strings.Builder
		path, err := p.Build(t.TempDir(), false, &status)
		require.NoError(t, err)
		cmd := exec.Command(path)
		cmd.Env = []string{env}
		out, err := cmd.CombinedOutput()
		require.NoError(t, err)
		return string(out), status.String()
	}
	out, _ := run("SIZE=8")
	require.Equal(t, "10 5\n", out)

	p.Constants[2].Package = "main" // the length of an array must be constant
	out, status := run("SIZE=8")
	require.Equal(t, "66 5\n", out)
	require.Contains(t, status, "constants cannot be made adjustable")
}

// TestAdjustableFields checks that a field is replaced in the literals of its own type, in any package,
// and nowhere else.
func TestAdjustableFields(t *testing.T) {
	t.Parallel()
	tick := []Constant{{Package: "config", Name: "Config.Tick", Type: "time.Duration", Env: "TICK"}}
	const adjusted = `time.Duration(ordealSetting("TICK", int64(2 * time.Second)))`
	for _, c := range []struct {
		pkg, literal string
		changes      bool
	}{
		{pkg: "config", literal: "&Config{Size: 1, Tick: 2 * time.Second}", changes: true},
		{pkg: "main", literal: "config.Config{Tick: 2 * time.Second}", changes: true},
		{pkg: "main", literal: "Config{Tick: 2 * time.Second}"},
		{pkg: "config", literal: "Other{Tick: 2 * time.Second}"},
		{pkg: "config", literal: "Config{TickMax: 2 * time.Second}"},
	} {
		source := "package " + c.pkg + "\nvar c = " + c.literal
		want := ""
		if c.changes {
			want = strings.Replace(source, "2 * time.Second", adjusted, 1)
		}
		require.Equal(t, want, string(adjustConstants([]byte(source), c.pkg, tick)), source)
	}
}
