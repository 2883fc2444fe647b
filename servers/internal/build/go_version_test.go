package build

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProgramThatNeedsNewerGo(t *testing.T) {
	t.Setenv("GOTOOLCHAIN", "local")
	t.Setenv("GOPROXY", "off")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module db\ngo 1.99\n"), 0o644))
	for _, simulated := range []bool{false, true} {
		_, err := Cached(Program{Name: "db", Dir: dir, Package: "."}, simulated, io.Discard)
		require.ErrorContains(t, err, "requires go >= 1.99")
		require.ErrorContains(t, err, "GOTOOLCHAIN=local", "want the setting that prevents the download")
	}
}
