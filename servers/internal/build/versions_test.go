package build

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIsRelease(t *testing.T) {
	t.Parallel()
	const toyCommit = "0123456789ab"
	const toyVersion = "v0.0.0-20240102030405-" + toyCommit
	for version, want := range map[string]bool{
		"v3.5.7":         true,
		"v3.6.0-alpha.0": true,
		"":               false,
		"main":           false,
		"v3.5":           false,
		toyCommit:        false,
		toyVersion:       false,
		"v3.6.0-alpha.0.0.20240102030405-" + toyCommit: false,
	} {
		require.Equal(t, want, IsRelease(version), version)
	}
}

// TestProgramInCheckout checks that any level of another checkout selects the same package.
func TestProgramInCheckout(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	for checkout, module := range map[string]string{"old": "example.com/db/server", "new": "example.com/db/server/v2"} {
		dir := filepath.Join(root, checkout)
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "server/cmd/db"), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module example.com/db\n"), 0o644))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "server/go.mod"), []byte("module "+module+"\n"), 0o644))
	}
	p := Program{Dir: filepath.Join(root, "old/server/cmd/db"), Package: "."}
	for _, level := range []string{"new", "new/server", "new/server/cmd/db"} {
		p.Version = filepath.Join(root, level)
		got, err := p.inCheckout()
		require.NoError(t, err, level)
		require.Equal(t, filepath.Join(root, "new/server/cmd/db"), got.Dir, level)
	}
	p.Version = t.TempDir()
	_, err := p.inCheckout()
	require.ErrorContains(t, err, "does not contain example.com/db/server/cmd/db")
}
