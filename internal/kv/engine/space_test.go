package engine

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// sharedFS is a file system that another program can fill. It then has only the space of the
// reserve file, once that is removed.
type sharedFS struct {
	vfs.FS
	// reserve is the path of the reserve file.
	reserve string
	filled  atomic.Bool
}

func (fs *sharedFS) isFull() bool {
	_, err := os.Stat(fs.reserve)
	return fs.filled.Load() && err == nil
}

func (fs *sharedFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	switch {
	case fs.isFull():
		return vfs.DiskUsage{}, nil
	case fs.filled.Load():
		return vfs.DiskUsage{AvailBytes: testReserveBytes}, nil
	}
	return vfs.DiskUsage{AvailBytes: 1 << 30}, nil
}

func (fs *sharedFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if fs.isFull() {
		return nil, syscall.ENOSPC
	}
	return fs.FS.Create(path, c)
}

const testReserveBytes = 1 << 20

// openWithReserve opens a disk that has a reserve file. It skips the test on a file system that
// cannot allocate blocks.
func openWithReserve(t *testing.T) (*DirDisk, *Engine, *sharedFS) {
	d := NewDirDisk(t.TempDir())
	fs := &sharedFS{FS: vfs.Default, reserve: filepath.Join(d.path, reserveFile)}
	d.baseFS = fs
	d.ReserveFileBytes = testReserveBytes
	e := open(t, d)
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	require.FileExists(t, fs.reserve)
	if d.reclaimer.fs.space.heldBytes.Load() == 0 {
		t.Skip("the file system does not support fallocate")
	}
	return d, e, fs
}

func TestFullDiskStartsWithItsReserve(t *testing.T) {
	t.Parallel()
	d, e, fs := openWithReserve(t)
	writeNumbered(e, 0, 20, 100)
	require.NoError(t, d.Close())

	fs.filled.Store(true)
	e = open(t, d)
	requireNumbered(t, e, 20)
	require.NoFileExists(t, fs.reserve)

	fs.filled.Store(false)
	require.NoError(t, d.Compact())
	require.FileExists(t, fs.reserve)
}

func TestFailedWriteReleasesTheReserve(t *testing.T) {
	t.Parallel()
	d, e, fs := openWithReserve(t)
	writeNumbered(e, 0, 20, 100)
	fs.filled.Store(true)
	require.NoError(t, d.db.Flush())
	require.NoFileExists(t, fs.reserve)
	requireNumbered(t, e, 20)
}

func TestFreeBytesExcludePendingFlushes(t *testing.T) {
	t.Parallel()
	d, e, _ := openWithReserve(t)
	before := e.FreeBytes()
	require.GreaterOrEqual(t, before, uint64(1<<30+testReserveBytes))
	writeNumbered(e, 0, 20, 1000)
	require.Less(t, e.FreeBytes(), before-20*1000)
	require.NoError(t, d.db.Flush())
	require.Equal(t, before, e.FreeBytes(), "the fake file system does not count the table")
}

// creationFS calls a function before it creates a file.
type creationFS struct {
	vfs.FS
	before func(path string, c vfs.DiskWriteCategory)
}

func (fs creationFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	fs.before(path, c)
	return fs.FS.Create(path, c)
}

func TestCloseCancelsCompactions(t *testing.T) {
	t.Parallel()
	for _, category := range []vfs.DiskWriteCategory{compactionWrites, blobRewrites} {
		t.Run(string(category), func(t *testing.T) {
			t.Parallel()
			// Once guard is set, the next output of the category waits until the disk is being closed.
			var guard atomic.Pointer[spaceGuardFS]
			outputs := make(chan string, 1)
			d := NewDirDisk(t.TempDir())
			d.baseFS = creationFS{FS: vfs.Default, before: func(path string, c vfs.DiskWriteCategory) {
				if c != category || filepath.Ext(path) != blobSuffix {
					return
				}
				if g := guard.Swap(nil); g != nil {
					outputs <- path
					assert.Eventually(t, g.closing.Load, time.Minute, time.Millisecond)
				}
			}}
			e := open(t, d)
			b := e.NewBatch()
			for i := range 4 * spaceCheckBytes / reclaimValueBytes {
				putRandom(b, i)
			}
			e.Commit(b)
			require.NoError(t, d.Compact())
			b.Delete(reclaimKey(0))
			e.Commit(b)
			want := dump(e, "", "")

			d.reclaimer.blobs.rewritesAll.Store(category == compactionWrites)
			guard.Store(d.reclaimer.fs)
			compacted := make(chan error)
			go func() { compacted <- d.Compact() }()
			output := <-outputs
			require.NoError(t, d.Close())
			require.Error(t, <-compacted)
			require.NoFileExists(t, output)

			require.Equal(t, want, dump(open(t, d), "", ""))
			require.NoError(t, d.Close())
		})
	}
}
