package toolchain

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestIfChanged checks that a build is skipped only if none of its inputs has changed.
func TestIfChanged(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	age := time.Hour
	o := Options{Dir: dir, Package: "./cmd", Out: filepath.Join(t.TempDir(), "program")}
	write := func(name, text string) {
		path := filepath.Join(dir, name)
		at := time.Now().Add(-age)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
		require.NoError(t, os.Chtimes(path, at, at))
	}
	builds := func(key string) (built bool) {
		require.NoError(t, IfChanged(o, key, func() error {
			built = true
			return os.WriteFile(o.Out, nil, 0o755)
		}))
		return built
	}
	write("go.mod", "module m\ngo 1.21\n")
	write("cmd/main.go", "package main\nimport _ \"m/lib\"\n")
	write("lib/lib.go", "package lib\n")
	require.True(t, builds("a"))
	write("other/other.go", "package other\n")
	require.True(t, builds("a"), "new entry in the module's root")
	write("other/other.go", "package other // not imported\n")
	require.False(t, builds("a"))
	require.True(t, builds("b"), "new key")
	require.NoError(t, os.Remove(o.Out))
	require.True(t, builds("b"), "executable removed")
	age = -time.Hour
	write("lib/lib.go", "package lib\n")
	require.True(t, builds("b"), "dependency changed")
	require.True(t, builds("b"), "the change may have followed the start of the build")
}
