package engine

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func TestProbeMeasuresReadOfTable(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	e := &Engine{readTimer: newReadTimer(vfs.Default, dir)}
	var clock time.Time
	e.readTimer.now = func() time.Time {
		clock = clock.Add(time.Second)
		return clock
	}
	e.readTimer.probe()
	require.Zero(t, e.TakeLongestRead(), "there is no table")

	require.NoError(t, os.WriteFile(filepath.Join(dir, "000001"+tableSuffix), []byte("data"), 0o644))
	e.readTimer.probe()
	require.Equal(t, time.Second, e.TakeLongestRead())
	require.Zero(t, e.TakeLongestRead())
}
