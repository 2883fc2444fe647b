package sandbox

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestListKeepsCanceledPaths checks that a path whose removal was canceled is kept, since another
// sandbox may have reused it.
func TestListKeepsCanceledPaths(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file, err := os.CreateTemp(dir, "")
	require.NoError(t, err)
	defer file.Close()
	l := &cleanupList{file: file}
	given := filepath.Join(dir, "given")
	own := filepath.Join(dir, "own")
	for _, path := range []string{given, own, given} {
		require.NoError(t, l.add(path))
		require.NoError(t, os.MkdirAll(path, 0o755))
	}
	require.NoError(t, l.forget(given))
	require.NoError(t, l.forget(given))
	require.NoError(t, l.remove())
	require.DirExists(t, given)
	require.NoDirExists(t, own)
}
