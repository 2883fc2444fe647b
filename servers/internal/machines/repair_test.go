package machines

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
	"ordeal/simproc"
)

func TestWipeRemovesTemporaryFiles(t *testing.T) {
	t.Parallel()
	m := &Machine{Node: &servers.Node{Dir: filepath.Join(t.TempDir(), "n1")}}
	cache := filepath.Join(m.Dir+simproc.TempSuffix, "cache")
	require.NoError(t, os.MkdirAll(cache, 0o755))
	require.NoError(t, m.wipe())
	require.NoDirExists(t, cache)
	require.DirExists(t, m.Dir)
}
