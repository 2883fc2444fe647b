package search

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLeastRecentlyUsedBuildsAreRemoved(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for day, hash := range []string{"b", "c", "a"} {
		path := filepath.Join(dir, hash, "server")
		require.NoError(t, os.Mkdir(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, make([]byte, 10), 0o644))
		used := time.Date(2026, 1, 1+day, 0, 0, 0, 0, time.UTC)
		require.NoError(t, os.Chtimes(path, used, used))
	}
	removeOldFiles(dir, 25)
	left, err := filepath.Glob(filepath.Join(dir, "*"))
	require.NoError(t, err)
	require.Equal(t, []string{filepath.Join(dir, "a"), filepath.Join(dir, "c")}, left)
}
