package build

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOldBuildsAreRemoved(t *testing.T) {
	t.Parallel()
	system := t.TempDir()
	build := func(name string, age time.Duration) string {
		path := filepath.Join(system, name)
		at := time.Now().Add(-age)
		require.NoError(t, os.Mkdir(path, 0o755))
		require.NoError(t, os.Chtimes(path, at, at))
		return path
	}
	const day = 24 * time.Hour
	other := build("v1", 100*day) // not a simulated build
	for i := range buildsKept - 1 {
		build(fmt.Sprint("v1-simulated-", i), time.Duration(i)*time.Minute)
	}
	newest := build("v1-simulated-x", 2*day)
	old := build("v1-simulated-y", 3*day)
	removeOldBuilds(system)
	require.NoDirExists(t, old)
	require.DirExists(t, newest)
	require.DirExists(t, other)
	build("v1-simulated-z", time.Hour)
	removeOldBuilds(system)
	require.NoDirExists(t, newest)
}

// TestBuildIsMarkedAsUsed checks that using a cached build updates its modification time.
func TestBuildIsMarkedAsUsed(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	p := Program{Name: "db", Version: "v1"}
	dir, err := p.cacheDir(false)
	require.NoError(t, err)
	program := filepath.Join(dir, "program")
	require.NoError(t, os.WriteFile(program, nil, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, pathFile), []byte(program), 0o644))
	made := time.Now().Add(-time.Hour)
	require.NoError(t, os.Chtimes(dir, made, made))
	path, err := Cached(p, false, nil)
	require.NoError(t, err)
	require.Equal(t, program, path)
	used, err := os.Stat(dir)
	require.NoError(t, err)
	require.Greater(t, used.ModTime(), made.Add(time.Minute))
}

func TestGoVersionsDoNotShareAGuest(t *testing.T) {
	t.Parallel()
	name := guestName("/a/guest", "go1.26.0-01")
	require.NotEqual(t, name, guestName("/a/guest", "go1.27.0-02"))
	require.NotEqual(t, name, guestName("/b/guest", "go1.26.0-01"))
	require.Equal(t, name, guestName("/a/guest", "go1.26.0-03"), "outdated guests must not accumulate")
}
