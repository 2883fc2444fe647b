package engine

import (
	"bytes"
	"io"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// TestRemovedFileKeepsReachableData checks that the memory of a removed file is reused only if no
// handle, no other name and no crash can lead to its data.
func TestRemovedFileKeepsReachableData(t *testing.T) {
	t.Parallel()
	content := bytes.Repeat([]byte("data"), chunkBytes)
	newFS := func() *crashFS {
		fs := newCrashFS()
		f, err := fs.Create(simDir+"/a", vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		_, err = f.Write(content)
		require.NoError(t, err)
		require.NoError(t, f.Sync())
		require.NoError(t, f.Close())
		require.NoError(t, fs.syncDir())
		return fs
	}
	open := func(fs *crashFS, name string) vfs.File {
		f, err := fs.Open(simDir + "/" + name)
		require.NoError(t, err)
		return f
	}
	requireIntact := func(f vfs.File) {
		got, err := io.ReadAll(f)
		require.NoError(t, err)
		require.Equal(t, content, got)
	}

	fs := newFS()
	f := open(fs, "a")
	require.NoError(t, fs.Remove(simDir+"/a"))
	require.NoError(t, fs.syncDir())
	requireIntact(f)

	fs = newFS()
	require.NoError(t, fs.Link(simDir+"/a", simDir+"/b"))
	require.NoError(t, fs.Remove(simDir+"/a"))
	require.NoError(t, fs.syncDir())
	requireIntact(open(fs, "b"))

	fs = newFS()
	require.NoError(t, fs.Remove(simDir+"/a"))
	fs.freeze()
	fs.thaw()
	require.NoError(t, fs.syncDir())
	requireIntact(open(fs, "a"))

	fs = newFS()
	removed := fs.names["a"]
	require.NoError(t, fs.Remove(simDir+"/a"))
	require.NoError(t, fs.syncDir())
	require.Empty(t, removed.data)
}
