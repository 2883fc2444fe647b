package runner

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStampFollowsSources(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	after := func(file, text string) string {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(root, file)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(root, file), []byte(text), 0o644))
		return stampOf(root, os.Args[0])
	}
	first := after("go.mod", "module ordeal\n")
	require.NotEmpty(t, first)
	require.Equal(t, first, after("out/register-1/summary.json", "{}"))
	planted := after("cluster/simtest/bugs/new.txt", "wrong")
	require.NotEqual(t, first, planted)
	require.NotEqual(t, planted, after("cluster/simtest/bugs/new.txt", "wrong: more"))
	require.Empty(t, after("go.mod", "module ordeal\nreplace a => ../a\n"))
}
