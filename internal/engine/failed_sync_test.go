package engine

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/engine/wal"
)

// TestFailedSyncLosesPages checks that pages lost by a failed sync remain readable, and reach the
// disk only if they are written again.
func TestFailedSyncLosesPages(t *testing.T) {
	t.Parallel()
	old, fresh := make([]byte, 3*pageBytes), make([]byte, 3*pageBytes)
	for i := range old {
		old[i], fresh[i] = 'o', 'f'
	}
	fs := newCrashFS()
	f, err := fs.OpenReadWrite(simDir+"/a", "")
	require.NoError(t, err)
	_, err = f.Write(old)
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	require.NoError(t, fs.syncDir())
	fs.failSyncs(true)
	_, err = f.WriteAt(fresh, 0)
	require.NoError(t, err)
	require.ErrorIs(t, f.Sync(), syscall.EIO)
	fs.failSyncs(false)

	_, err = f.WriteAt([]byte("x"), pageBytes+7) // the whole page is written back
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	_, err = f.WriteAt([]byte("x"), 7)
	require.NoError(t, err)
	shown := make([]byte, 3*pageBytes)
	_, err = f.ReadAt(shown, 0)
	require.NoError(t, err)
	require.Equal(t, "fffffffx", string(shown[:8]))
	fs.freeze()
	fs.thaw()
	_, err = f.ReadAt(shown, 0)
	require.NoError(t, err)
	require.Equal(t, "oooooooo", string(shown[:8]), "the page was rewritten but not synced")
	require.Equal(t, "fffffffx", string(shown[pageBytes:pageBytes+8]))
	require.Equal(t, "oooooooo", string(shown[2*pageBytes:2*pageBytes+8]))
}

// TestFailedSync checks that the next incarnation recovers the records of a failed sync and makes
// them durable before appending more.
func TestFailedSync(t *testing.T) {
	t.Parallel()
	for valueSize, left := range map[int]int{
		10: 2, 1000: 2, // the third commit came after the sync
		60_000: 1, // each record has its own file, and syncing stops at the first failure
	} {
		d := NewSimDisk()
		writeNumbered(open(t, d), 0, 3, valueSize)
		require.Equal(t, uint64(left), d.FailSync(0, 2))
		require.Equal(t, uint64(left), d.FailSync(0, 2), "a closed disk loses nothing more")
		e := open(t, d)
		requireNumbered(t, e, left)
		writeNumbered(e, left, 3, valueSize)
		require.Equal(t, uint64(3-left), d.Crash(0, false))
		requireNumbered(t, open(t, d), left)
		require.NoError(t, d.Close())
	}
}

// TestFailedSyncKeepsSyncedCommits checks that a failed sync preserves previously synced commits,
// even though simulated disks write them lazily.
func TestFailedSyncKeepsSyncedCommits(t *testing.T) {
	t.Parallel()
	for _, valueSize := range []int{10, 1000, 60_000} {
		for durable := range 4 {
			d := NewSimDisk()
			writeNumbered(open(t, d), 0, 3, valueSize)
			left := d.FailSync(uint64(durable), 3)
			require.GreaterOrEqual(t, left, uint64(durable))
			d.fs.freeze()
			d.fs.thaw() // power fails before the restart
			d.rollBack(uint64(durable), uint64(durable))
			requireNumbered(t, open(t, d), durable)
			require.NoError(t, d.Close())
		}
	}
}

// TestPowerLossAfterFailedSync checks that the records of a failed sync exist only in the page
// cache until the disk is reopened.
func TestPowerLossAfterFailedSync(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	writeNumbered(open(t, d), 0, 3, 10)
	require.Equal(t, uint64(3), d.FailSync(0, 3))
	records := func() (n int) {
		require.NoError(t, wal.Scan(logDir{d.fs, simDir}, func(wal.Record) error {
			n++
			return nil
		}))
		return n
	}
	require.Equal(t, 3, records())
	d.fs.freeze()
	d.fs.thaw()
	require.Zero(t, records())
}
