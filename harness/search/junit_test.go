package search

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

func TestJUnitEscapesBidiControls(t *testing.T) {
	t.Parallel()
	var junit JUnit
	junit.Add("findings", "a\u202eb", 0, checker.FAIL, "c\u2066d", "e\u009bf")
	path := filepath.Join(t.TempDir(), "junit.xml")
	require.NoError(t, junit.Write(path))
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	for _, want := range []string{`a\u202eb`, `c\u2066d`, `e\u009bf`} {
		require.Contains(t, string(text), want)
	}
}
