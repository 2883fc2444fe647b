package simdisk

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/crashfs"
	"ordeal/internal/kv/engine/wal"
	"ordeal/world"
)

// TestUnreadableDiskWhileOpening checks that Open fails if the tables it compacts during recovery
// are unreadable.
func TestUnreadableDiskWhileOpening(t *testing.T) {
	t.Parallel()
	d := New()
	failed := 0
	for i := range 3 * compactFlushes {
		e, err := d.Open()
		if err != nil {
			require.ErrorIs(t, err, syscall.EIO)
			failed++
			d.ClearFaults()
			e = open(t, d)
		}
		writeNumbered(e, i, i+1, 10)
		require.Zero(t, d.Crash(d.Position(), false))
		d.InjectFault(world.DiskFault{Unreadable: true})
	}
	require.Positive(t, failed)
	d.ClearFaults()
	requireNumbered(t, open(t, d), 3*compactFlushes)
	require.NoError(t, d.Close())
}

func TestWipedDisk(t *testing.T) {
	t.Parallel()
	d := New()
	e := open(t, d)
	writeNumbered(e, 0, 5, 10)
	require.EqualError(t, d.Wipe(), "wipe: simulated disk is open")
	d.Crash(5, false)
	require.NoError(t, d.Wipe())
	require.Equal(t, uint64(5), d.Position(), "positions never decrease")
	e = open(t, d)
	requireNumbered(t, e, 0)
	writeNumbered(e, 0, 2, 10)
	require.Equal(t, uint64(1), d.Crash(6, true))
	requireNumbered(t, open(t, d), 1)
	require.NoError(t, d.Close())
}

// TestCrashAfterInterruptedFlush checks that a node can lose power after a read has failed in a
// flush, which had already synced the log.
func TestCrashAfterInterruptedFlush(t *testing.T) {
	t.Parallel()
	d := New()
	e := open(t, d)
	writeNumbered(e, 0, 100, 100)
	require.NoError(t, d.Close())
	e = open(t, d) // only the first block of the table is cached
	writeNumbered(e, 0, 100, 100)
	d.flushes = compactFlushes // the flush will compact, which reads the tables
	d.InjectFault(world.DiskFault{Unreadable: true})
	requireFailedError(t, d.current.flush)
	require.Zero(t, d.Crash(0, false))
	d.ClearFaults()
	requireNumbered(t, open(t, d), 100)
	require.NoError(t, d.Close())
}

func TestFullDisk(t *testing.T) {
	t.Parallel()
	d := New()
	e := open(t, d)
	writeNumbered(e, 0, 5, 10)
	freeBytes := e.FreeBytes()
	require.Positive(t, freeBytes)
	d.InjectFault(world.DiskFault{Full: true})
	require.Zero(t, e.FreeBytes())
	bad := requireFailedError(t, func() { writeNumbered(e, 5, 6, 10) })
	require.Equal(t, engine.DiskFull, bad.DiskFailure())
	require.ErrorIs(t, bad, syscall.ENOSPC)
	require.ErrorContains(t, bad, "free some space and restart")
	require.Equal(t, uint64(5), d.Position(), "a failed commit does not advance the position")
	requireNumbered(t, e, 5)
	requireFailedError(t, func() { _ = e.Excise([]byte("a"), []byte("b")) })

	require.Zero(t, d.Crash(5, false))
	_, err := d.Open()
	require.ErrorIs(t, err, syscall.ENOSPC, "recovery needs to write")
	require.Equal(t, uint64(4), d.ClearFaults())
	e = open(t, d)
	require.Equal(t, freeBytes, e.FreeBytes())
	requireNumbered(t, e, 5)
	require.Zero(t, d.ClearFaults())
	require.NoError(t, d.Close())
}

// TestPermanentDiskFailure checks that a permanently failed disk rejects every operation until it
// is wiped, regardless of other injected or cleared faults.
func TestPermanentDiskFailure(t *testing.T) {
	t.Parallel()
	d := New()
	writeNumbered(open(t, d), 0, 100, 100)
	require.NoError(t, d.Close())
	e := open(t, d)
	d.FailPermanently()
	d.InjectFault(world.DiskFault{Low: true})
	require.Zero(t, d.ClearFaults())
	require.Zero(t, d.FailedOps())
	for _, access := range []func(){
		func() { writeNumbered(e, 100, 101, 10) },
		func() { e.Get([]byte("000057")) },
	} {
		bad := requireFailedError(t, access)
		require.ErrorIs(t, bad, syscall.EIO)
	}
	require.Equal(t, uint64(2), d.FailedOps())
	require.Equal(t, uint64(100), d.Position())
	require.Zero(t, d.Crash(100, false))
	_, err := d.Open()
	require.ErrorIs(t, err, syscall.EIO)
	require.NoError(t, d.Wipe())
	open(t, d)
	require.NoError(t, d.Close())
}

// TestFailedSync checks that the next incarnation recovers the records of a failed sync and makes
// them durable before appending more.
func TestFailedSync(t *testing.T) {
	t.Parallel()
	for valueSize, left := range map[int]int{
		10: 2, 1000: 2, // the third commit came after the sync
		60_000: 1, // each record has its own file, and syncing stops at the first failure
	} {
		d := New()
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
			d := New()
			writeNumbered(open(t, d), 0, 3, valueSize)
			left := d.FailSync(uint64(durable), 3)
			require.GreaterOrEqual(t, left, uint64(durable))
			d.fs.Freeze()
			d.fs.RestartMachine() // power fails before the restart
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
	d := New()
	writeNumbered(open(t, d), 0, 3, 10)
	require.Equal(t, uint64(3), d.FailSync(0, 3))
	records := func() (n int) {
		require.NoError(t, wal.Scan(engine.LogDir(d.fs, crashfs.Dir), func(wal.Record) error {
			n++
			return nil
		}))
		return n
	}
	require.Equal(t, 3, records())
	d.fs.Freeze()
	d.fs.RestartMachine()
	require.Zero(t, records())
}

func TestCorruptLog(t *testing.T) {
	t.Parallel()
	d := New()
	desc, err := d.CorruptLog(7)
	require.NoError(t, err)
	require.Empty(t, desc, "the disk has no log yet")
	writeNumbered(open(t, d), 0, 10, 30)
	_, err = d.CorruptLog(7)
	require.EqualError(t, err, "corrupt disk: simulated disk is open")
	require.Zero(t, d.Crash(10, false))
	for n := range uint64(500) {
		before := map[string][]byte{}
		for _, r := range logRecords(t, d) {
			before[r.File] = files(d)[r.File]
		}
		desc, err := d.CorruptLog(n * 7919)
		require.NoError(t, err)
		require.NotEmpty(t, desc)
		_, err = d.Open()
		var damaged *engine.LogDamagedError
		require.ErrorAs(t, err, &damaged, desc)
		for name, content := range before {
			replaceFile(t, d, name, content, nil) // undo the corruption
		}
	}
	requireNumbered(t, open(t, d), 10)
	require.NoError(t, d.Close())
}

// TestMissingLog checks that Open fails if a log file is missing, regardless of the contents of the
// tables.
func TestMissingLog(t *testing.T) {
	t.Parallel()
	for _, size := range []int{10, 3000} { // without and with tables
		d := New()
		writeNumbered(open(t, d), 0, 300, size)
		require.NoError(t, d.Close())
		refused := 0
		for _, r := range logRecords(t, d) {
			path, hidden := crashfs.Dir+"/"+r.File, crashfs.Dir+"/hidden"
			require.NoError(t, d.fs.Rename(path, hidden))
			_, err := d.Open()
			require.ErrorContains(t, err, "acknowledged writes were lost")
			refused++
			require.NoError(t, d.fs.Rename(hidden, path))
		}
		require.Positive(t, refused)
		requireNumbered(t, open(t, d), 300)
		require.NoError(t, d.Close())
	}
}
