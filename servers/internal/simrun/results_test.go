package simrun

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestResultsReplaceThoseOfAKilledRun(t *testing.T) {
	out, results := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(out, "n1.log"), []byte("killed"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(out, "notes.log"), []byte("mine"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(results, "n1.log"), []byte("repeated"), 0o600))

	require.NoError(t, replaceFiles(out, results))
	text, err := os.ReadFile(filepath.Join(out, "n1.log"))
	require.NoError(t, err)
	require.Equal(t, "repeated", string(text))
	require.FileExists(t, filepath.Join(out, "notes.log"))
}
