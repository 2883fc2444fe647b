package engine

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// logEntry commits entry i of region 1, which contains randomValue(i).
func logEntry(e *Engine, i int) {
	b := e.NewBatch()
	b.Put(RaftLogKey(1, uint64(i)), slices.Concat([]byte("header"), randomValue(i), []byte("trailer")))
	e.Commit(b)
}

// applyEntry commits the value of entry i, and removes the entry.
func applyEntry(e *Engine, i int) {
	b := e.NewBatch()
	b.BeginEntry(1, uint64(i))
	putRandom(b, i)
	b.Delete(RaftLogKey(1, uint64(i)))
	e.Commit(b)
}

// logAndApply returns the number of bytes that logEntry and applyEntry add to the log.
func logAndApply(e *Engine, i int) int {
	before := e.log.unflushedBytes.Load()
	logEntry(e, i)
	applyEntry(e, i)
	return int(e.log.unflushedBytes.Load() - before)
}

// TestReferencesKeepTheirSegment checks that a segment outlives its last entry for as long as
// recovery needs a value from it, also after a restart.
func TestReferencesKeepTheirSegment(t *testing.T) {
	t.Parallel()
	d := NewDirDisk(t.TempDir())
	e := open(t, d)
	logEntry(e, 1)
	e.log.startSegment()
	require.NoError(t, d.db.Flush())
	applyEntry(e, 1)
	want := dump(e, "", "")

	_, err := e.log.release(d.db)
	require.NoError(t, err)
	for range 2 { // a file is removed once a later header no longer needs it
		e.log.startSegment()
		require.NoError(t, e.log.syncAndRemoveFree())
	}
	killed := NewDirDisk(filepath.Join(t.TempDir(), "copy"))
	require.NoError(t, os.CopyFS(killed.path, os.DirFS(d.path)))
	require.Equal(t, want, dump(open(t, killed), "", ""))
	require.NoError(t, killed.Close())

	require.NoError(t, d.Compact())
	require.Greater(t, e.log.log.Segments()[0].Number, uint32(1), "the flush did not free the segment")
	require.NoError(t, d.Close())
}
