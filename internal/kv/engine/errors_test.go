package engine

import (
	"fmt"
	"io"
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

func TestOnlyFailuresOfTheDiskAreReported(t *testing.T) {
	t.Parallel()
	var reported []any
	d := NewDirDisk(t.TempDir())
	d.OnFailure = func(err error) { reported = append(reported, err) }
	failures := []any{
		&FailedError{Op: "commit", Cause: io.EOF},
		fmt.Errorf("read term: %w", &CorruptError{Op: "get", Cause: io.EOF}),
	}
	for _, value := range append([]any{"bug", io.EOF}, failures...) {
		require.PanicsWithValue(t, value, func() {
			defer d.reportPanic()
			panic(value)
		})
	}
	require.Equal(t, failures, reported)
}

// TestInspect checks that an observer can read everything on an unreadable disk, and does not
// populate the cache.
func TestInspect(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	writeNumbered(open(t, d), 0, 100, 1000)
	d.Crash(d.Position(), false)
	e := open(t, d)
	pairs := 0
	d.InjectFault(world.DiskFault{Unreadable: true})
	cached := e.db.(*pebble.DB).Metrics().BlockCache.Count
	require.NoError(t, d.Inspect(func(g *DiskReader) error {
		return g.Scan([]byte("000000"), []byte("1"), func(_, _ []byte) bool {
			pairs++
			return true
		})
	}))
	require.Equal(t, 100, pairs)
	require.Equal(t, cached, e.db.(*pebble.DB).Metrics().BlockCache.Count)
	require.Panics(t, func() { e.Hash([]byte("000000"), []byte("1")) }, "the fault is restored")
	d.ClearFaults()
	require.NoError(t, d.Close())
}
