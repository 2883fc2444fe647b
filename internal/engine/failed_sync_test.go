package engine

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/engine/wal"
)

// TestForgottenPages: reads go on showing what a sync has failed to write, and the disk gets it only if it is written
// again.
func TestForgottenPages(t *testing.T) {
	t.Parallel()
	old, fresh := make([]byte, 3*pageBytes), make([]byte, 3*pageBytes)
	for i := range old {
		old[i], fresh[i] = 'o', 'f'
	}
	fs := newCrashFS()
	f, err := fs.OpenReadWrite(folder+"/a", "")
	require.NoError(t, err)
	_, err = f.Write(old)
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	fs.syncFolder()
	fs.failSyncs(true)
	_, err = f.WriteAt(fresh, 0)
	require.NoError(t, err)
	require.ErrorIs(t, f.Sync(), syscall.EIO)
	fs.failSyncs(false)

	_, err = f.WriteAt([]byte("x"), pageBytes+7) // its page is written as a whole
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
	require.Equal(t, "oooooooo", string(shown[:8]), "it was written again, and not synced")
	require.Equal(t, "fffffffx", string(shown[pageBytes:pageBytes+8]))
	require.Equal(t, "oooooooo", string(shown[2*pageBytes:2*pageBytes+8]))
}

// TestFailedSync: the next life finds what could not be synced, and makes it durable before it builds on it.
func TestFailedSync(t *testing.T) {
	t.Parallel()
	for valueSize, left := range map[int]int{
		10: 2, 1000: 2, // the third commit came behind the sync
		60_000: 1, // each has a file of its own, and the first sync that fails is the last
	} {
		d := NewSimDisk()
		numbered(open(t, d), 0, 3, valueSize)
		require.Equal(t, uint64(left), d.FailSync(0, 2))
		require.Equal(t, uint64(left), d.FailSync(0, 2), "nobody is there to lose more")
		e := open(t, d)
		requireNumbered(t, e, left)
		numbered(e, left, 3, valueSize)
		require.Equal(t, uint64(3-left), d.Crash(0, false))
		requireNumbered(t, open(t, d), left)
		require.NoError(t, d.Close())
	}
}

// TestFailedSyncTakesNothingBack: what earlier syncs have written stays, though simulated disks write it late.
func TestFailedSyncTakesNothingBack(t *testing.T) {
	t.Parallel()
	for _, valueSize := range []int{10, 1000, 60_000} {
		for durable := range 4 {
			d := NewSimDisk()
			numbered(open(t, d), 0, 3, valueSize)
			left := d.FailSync(uint64(durable), 3)
			require.GreaterOrEqual(t, left, uint64(durable))
			d.fs.freeze()
			d.fs.thaw() // the power fails before anybody starts again
			d.committed.Store(uint64(durable))
			requireNumbered(t, open(t, d), durable)
			require.NoError(t, d.Close())
		}
	}
}

// TestPowerLossAfterFailedSync: until a next life begins, the records are in memory only.
func TestPowerLossAfterFailedSync(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	numbered(open(t, d), 0, 3, 10)
	require.Equal(t, uint64(3), d.FailSync(0, 3))
	records := func() (n int) {
		require.NoError(t, wal.Look(logDir{d.fs, folder}, func(wal.Record) error { n++; return nil }))
		return n
	}
	require.Equal(t, 3, records())
	d.fs.freeze()
	d.fs.thaw()
	require.Zero(t, records())
}
