package engine

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// requireFailedError returns the *FailedError that f panics with.
func requireFailedError(t *testing.T, f func()) (bad *FailedError) {
	t.Helper()
	defer func() {
		var ok bool
		bad, ok = recover().(*FailedError)
		require.True(t, ok, "expected a panic with a *FailedError")
	}()
	f()
	return nil
}

func TestFullDisk(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	e := open(t, d)
	writeNumbered(e, 0, 5, 10)
	freeBytes := e.FreeBytes()
	require.Positive(t, freeBytes)
	d.InjectFault(world.DiskFault{Full: true})
	require.Zero(t, e.FreeBytes())
	bad := requireFailedError(t, func() { writeNumbered(e, 5, 6, 10) })
	require.Equal(t, DiskFull, bad.DiskFailure())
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
	d := NewSimDisk()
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

func TestUnreadableDisk(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	e := open(t, d)
	commit(e, [2]string{string(RaftLogKey(1, 1)), "old"})
	writeNumbered(e, 0, 100, 100)
	require.NoError(t, d.Close())
	e = open(t, d) // only the first block of the table is cached
	commit(e, [2]string{string(RaftLogKey(1, 2)), "new"})
	d.InjectFault(world.DiskFault{Unreadable: true})
	for name, read := range map[string]func(){
		"get":  func() { e.Get([]byte("000057")) },
		"read": func() { _, _, _ = e.Read([]byte("000058")) },
		"many": func() { _ = e.ReadMany([][]byte{[]byte("000059")}, func(int, []byte, bool) bool { return true }) },
		"scan": func() { e.Scan(nil, nil, func(_, _ []byte) bool { return true }) },
		"back": func() { _ = e.ReverseReadRange(nil, nil, func(_, _ []byte) bool { return true }) },
		"hash": func() { e.Hash(nil, nil) },
		"log":  func() { e.Get(RaftLogKey(1, 1)) },
	} {
		bad := requireFailedError(t, read)
		require.Equal(t, DiskUnreadable, bad.DiskFailure(), name)
	}
	_, ok := e.Get(RaftLogKey(1, 2))
	require.True(t, ok)
	b := e.NewBatch()
	lo, hi := RaftLogRange(1, 0, 9)
	b.DeleteRange(lo, hi)
	e.Commit(b)
	d.WithoutFaults(func() { requireNumbered(t, e, 100) })

	// The failed reads leaked no iterators, and the next incarnation has all the data.
	writeNumbered(e, 100, 101, 10)
	require.Zero(t, d.Crash(d.Position(), false))
	require.Positive(t, d.ClearFaults())
	requireNumbered(t, open(t, d), 101)
	require.NoError(t, d.Close())
}

// TestUnreadableDiskWhileOpening checks that Open fails if the tables it compacts during recovery
// are unreadable.
func TestUnreadableDiskWhileOpening(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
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
	d := NewSimDisk()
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

// fullFS is a file system on which table writes fail with ENOSPC while full is set. Other writes
// succeed, because Pebble exits the process if it cannot write its log.
type fullFS struct {
	vfs.FS
	full atomic.Bool
}

// fullFile is a table file of a fullFS.
type fullFile struct {
	vfs.File
	fs *fullFS
}

func (fs *fullFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(path, c)
	if err != nil || !strings.HasSuffix(path, ".sst") {
		return f, err
	}
	return &fullFile{f, fs}, nil
}

func (f *fullFile) Write(p []byte) (int, error) {
	if f.fs.full.Load() {
		return 0, syscall.ENOSPC
	}
	return f.File.Write(p)
}

// TestFullDirDisk checks that a full real disk reports the failure immediately and keeps all synced
// data.
func TestFullDirDisk(t *testing.T) {
	t.Parallel()
	path := t.TempDir()
	fs := &fullFS{FS: vfs.Default}
	d := NewDirDisk(path)
	d.baseFS = fs
	reported := make(chan error, 100)
	d.OnFailure = func(err error) {
		select {
		case reported <- err:
		default:
		}
	}
	e := open(t, d)
	for i := range 20 {
		writeNumbered(e, i, i+1, 1000)
		require.NoError(t, d.Sync())
	}
	require.Positive(t, e.FreeBytes())
	fs.full.Store(true)
	_, err := d.db.(*pebble.DB).AsyncFlush()
	require.NoError(t, err)
	failure := <-reported // Pebble keeps retrying
	bad := requireFailedError(t, func() { NewDirDisk(path).OnFailure(failure) })
	require.Equal(t, DiskFull, bad.DiskFailure())
	require.ErrorContains(t, bad, path)
	fs.full.Store(false)
	require.NoError(t, d.db.Flush())
	require.NoError(t, d.Close())
	requireNumbered(t, open(t, d), 20)
	require.NoError(t, d.Close())
}

func TestFailedErrorMessage(t *testing.T) {
	t.Parallel()
	require.Equal(t, diskFailed, (&FailedError{Op: "x", Cause: pebble.ErrClosed}).DiskFailure())
	require.True(t, strings.HasPrefix((&FailedError{Op: "x", Cause: syscall.EIO}).Error(), "engine: x: "))
	require.ErrorContains(t, &FailedError{Op: "x", Cause: syscall.EIO}, "check the disk and restart")
}

// TestCrashAfterInterruptedFlush checks that a node can lose power after a read has failed in a
// flush, which had already synced the log.
func TestCrashAfterInterruptedFlush(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	e := open(t, d)
	writeNumbered(e, 0, 100, 100)
	require.NoError(t, d.Close())
	e = open(t, d) // only the first block of the table is cached
	writeNumbered(e, 0, 100, 100)
	*d.flusher.flushes = compactFlushes // the flush will compact, which reads the tables
	d.InjectFault(world.DiskFault{Unreadable: true})
	requireFailedError(t, d.flusher.flush)
	require.Zero(t, d.Crash(0, false))
	d.ClearFaults()
	requireNumbered(t, open(t, d), 100)
	require.NoError(t, d.Close())
}
