package serverlog

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCopiedLogKeepsBothEnds(t *testing.T) {
	t.Parallel()
	from, to := t.TempDir(), t.TempDir()
	text := "first\n" + strings.Repeat("noise\n", serverLogBytesMax/4) + "last\n"
	require.NoError(t, os.WriteFile(filepath.Join(from, "db.log"), []byte(text), 0o644))
	require.NoError(t, CopyFiles(from, to))
	copied, err := os.ReadFile(filepath.Join(to, "db.log"))
	require.NoError(t, err)
	require.Less(t, len(copied), serverLogBytesMax+100)
	require.Regexp(t, `^first\n\[ordeal: .*omitted]\nlast\n$`, strings.ReplaceAll(string(copied), "noise\n", ""))
}
