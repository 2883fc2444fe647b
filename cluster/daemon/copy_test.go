package daemon

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCopyOfDirectoryIsRecognized(t *testing.T) {
	t.Parallel()
	s := Settings{Role: RoleStore, ID: 2, Data: t.TempDir()}
	isCopy := func() bool {
		found, err := s.isCopy()
		require.NoError(t, err)
		return found
	}
	require.False(t, isCopy(), "a new directory")
	renamed := filepath.Join(t.TempDir(), "renamed")
	require.NoError(t, os.Rename(s.Data, renamed))
	s.Data = renamed
	require.NoError(t, os.Chmod(filepath.Join(s.Data, originalFile), 0o600))
	require.False(t, isCopy(), "the same files")

	s.Data = t.TempDir()
	require.NoError(t, os.CopyFS(s.Data, os.DirFS(renamed)))
	require.True(t, isCopy())
	require.True(t, isCopy(), "a restart confirms nothing")
	require.NoError(t, os.WriteFile(filepath.Join(s.Data, useAnywayFile), nil, 0o600))
	require.NoError(t, s.applyUseAnyway())
	require.False(t, isCopy())
}

func TestFirstStores(t *testing.T) {
	t.Parallel()
	three := stringList{"a:1", "b:1", "c:1"}
	require.Equal(t, []uint64{1, 2, 3}, (&Settings{PD: three}).firstStores(5))
	require.Equal(t, []uint64{1}, (&Settings{PD: three}).firstStores(1))
	require.Equal(t, []uint64{1}, (&Settings{PD: three[:1]}).firstStores(3))
	listed := stringList{"9=a:2", "7=b:2", "8=c:2", "6=d:2"}
	require.Equal(t, []uint64{6, 7, 8}, (&Settings{PD: three[:1], Stores: listed}).firstStores(3))
}
