package daemon

import (
	"flag"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"ordeal/internal/engine"
)

// TestDamagedDataDirIsExplained checks that a node names the damaged file and its own remedy.
func TestDamagedDataDirIsExplained(t *testing.T) {
	t.Parallel()
	const joined = `{"format": 3, "role": "store", "id": 2, "version": 2}`
	for _, tc := range []struct {
		name  string
		files map[string]string
		want  string
	}{
		{"empty identity", map[string]string{IdentityFile: ""}, IdentityFile + " is corrupt"},
		{"incomplete identity", map[string]string{IdentityFile: "{}"}, IdentityFile + " is corrupt"},
		{"no engine", map[string]string{IdentityFile: joined}, "data is missing or empty"},
		{"no manifest", map[string]string{IdentityFile: joined, "data/turns-0001": ""}, "marker.manifest.* is missing"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			for name, content := range tc.files {
				require.NoError(t, os.CopyFS(dir, fstest.MapFS{name: {Data: []byte(content)}}))
			}
			err := Run(t.Context(), storeSettings(t, dir))
			require.ErrorContains(t, err, dir)
			require.ErrorContains(t, err, tc.want)
			require.ErrorContains(t, err, "ordeal ctl decommission 2")
			require.NotContains(t, err.Error(), "\n")
		})
	}
}

// storeSettings returns the settings of store 2 with the data directory dir.
func storeSettings(t *testing.T, dir string) Settings {
	var s Settings
	flags := flag.NewFlagSet("store", flag.ContinueOnError)
	s.Register(flags, Store)
	args := []string{"-id=2", "-data=" + dir, "-pd=127.0.0.1:1", "-listen=127.0.0.1:0", "-clients=127.0.0.1:0"}
	require.NoError(t, flags.Parse(args))
	require.NoError(t, s.Complete())
	return s
}

func TestRemedyFitsTheNode(t *testing.T) {
	t.Parallel()
	damage := &engine.FileDamagedError{File: "000007.sst", Problem: "is missing"}
	s := Settings{Role: RolePD, ID: 3, Data: "pd3"}
	require.Equal(t, io.EOF, s.explainDamage(io.EOF))
	message := s.explainDamage(damage).Error()
	require.Contains(t, message, "in "+filepath.Join("pd3", "data")+", 000007.sst is missing")
	require.Contains(t, message, "ordeal ctl remove-member pd3")
	require.Contains(t, message, RemedyIntro)
}
