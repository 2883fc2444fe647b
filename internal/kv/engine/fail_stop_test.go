package engine

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/version"
	"ordeal/internal/testutil"
)

// failingDisk is a DirDisk in memory, one of whose file operations fails.
type failingDisk struct {
	*DirDisk
	files *vfs.MemFS
	// remaining is the number of operations up to and including the one that fails. None fails if
	// it is not positive.
	remaining atomic.Int64
	errno     syscall.Errno

	mu sync.Mutex
	// failed is the operation that has failed, or nil.
	failed *errorfs.Op
	// exitError is the error with which the node has stopped, or nil.
	exitError error
	// atExit holds the files at that moment.
	atExit *vfs.MemFS
}

// copyFiles returns the files that the end of a process leaves.
func copyFiles(files *vfs.MemFS) *vfs.MemFS {
	return files.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
}

// newFailingDisk returns a closed disk with a copy of the files in the directory path.
func newFailingDisk(path string, files *vfs.MemFS) *failingDisk {
	d := &failingDisk{DirDisk: NewDirDisk(path), files: copyFiles(files)}
	d.baseFS = errorfs.Wrap(d.files, errorfs.InjectorFunc(d.inject))
	d.sizes = SimLogSizes
	d.OnFailure = d.exit
	return d
}

// inject returns the error of an operation.
func (d *failingDisk) inject(op errorfs.Op) error {
	if d.remaining.Add(-1) != 0 {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failed = &op
	return &os.PathError{Op: "injected", Path: op.Path, Err: d.errno}
}

// exit records the first reason for which the node has stopped.
func (d *failingDisk) exit(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.exitError == nil {
		d.exitError = err
		d.atExit = copyFiles(d.files)
	}
}

// call runs f while the nth operation fails, and records whether that has stopped the node.
func (d *failingDisk) call(n int64, f func() error) {
	defer d.remaining.Store(0)
	defer func() {
		if r := recover(); r != nil {
			d.exit(r.(*FailedError))
		}
	}()
	d.remaining.Store(n)
	if err := f(); err != nil {
		d.exit(err)
	}
}

// sweepKeys is the number of user keys in the tables of TestEveryOperationMayFail.
const sweepKeys = 500

// putSweepKeys writes every nth key. One value in ten is large enough for a blob file.
func putSweepKeys(e *Engine, nth int) {
	b := e.NewBatch()
	for i := 0; i < sweepKeys; i += nth {
		size := 100
		if i%10 == 0 {
			size = 2 * blobValueBytesMin
		}
		b.Put(DataKey(stagedKey(i)), []byte(strings.Repeat(fmt.Sprint(nth), size)))
	}
	b.Put(RaftLogKey(1, uint64(nth)), []byte("entry"))
	e.Commit(b)
}

// content returns a hash of all pairs, including the Raft entries.
func content(e *Engine) uint64 {
	h := NewHasher()
	e.Scan(nil, nil, func(key, value []byte) bool {
		h.Add(key, value)
		return true
	})
	return h.Sum()
}

// sweptCall is a call of the engine in which Pebble or the log changes files.
type sweptCall struct {
	// prepare, if not nil, runs on the open disk before any operation fails.
	prepare func(d *failingDisk, e *Engine) error
	run     func(d *failingDisk, e *Engine) error
	// oldFormat starts from a disk of cluster version 1.
	oldFormat bool
}

var sweptCalls = map[string]sweptCall{
	"recovery": {
		prepare: func(d *failingDisk, e *Engine) error {
			putSweepKeys(e, 3)
			return d.Close()
		},
		run: func(d *failingDisk, _ *Engine) error {
			e, err := d.Open()
			if err != nil {
				return err
			}
			return e.db.Flush()
		},
	},
	"log sync": {run: func(d *failingDisk, e *Engine) error {
		putSweepKeys(e, 3)
		return d.Sync()
	}},
	"flush": {
		prepare: writeAndSync,
		run:     func(_ *failingDisk, e *Engine) error { return e.db.Flush() },
	},
	"shrinking of the log": {
		prepare: writeAndSync,
		run:     func(_ *failingDisk, e *Engine) error { return e.log.shrink(e.db, func() bool { return true }) },
	},
	"compaction": {run: func(_ *failingDisk, e *Engine) error {
		return e.db.Compact(context.Background(), nil, keysEnd, false)
	}},
	"rewrite of blob files": {
		prepare: func(_ *failingDisk, e *Engine) error {
			b := e.NewBatch()
			b.DeleteRange(DataRange(stagedKey(0), stagedKey(sweepKeys/10)))
			e.Commit(b)
			return e.db.Compact(context.Background(), nil, keysEnd, false)
		},
		run: func(d *failingDisk, _ *Engine) error { return d.reclaimer.rewriteBlobs(pass{all: true}) },
	},
	"excision": {run: func(_ *failingDisk, e *Engine) error {
		return e.Excise(DataRange(stagedKey(200), stagedKey(300)))
	}},
	"ingestion": {run: func(_ *failingDisk, e *Engine) error {
		s := e.NewStaging(1 << 20)
		if err := errors.Join(s.Add(stagedKey(7), []byte("new")), s.Finish()); err != nil {
			return err
		}
		b := e.NewBatch()
		b.DeleteRange(DataRange(stagedKey(5), stagedKey(9)))
		b.Ingest(s)
		e.Commit(b)
		e.FinishIngestion()
		return nil
	}},
	"format change": {oldFormat: true, run: func(_ *failingDisk, e *Engine) error {
		e.UseVersion(version.V2)
		return nil
	}},
	"close": {prepare: writeAndSync, run: func(d *failingDisk, _ *Engine) error { return d.Close() }},
}

func writeAndSync(d *failingDisk, e *Engine) error {
	putSweepKeys(e, 3)
	return d.Sync()
}

// sweep runs one call on copies of a disk.
type sweep struct {
	t    *testing.T
	path string
	call sweptCall
	// files holds two overlapping sets of tables and blob files.
	files *vfs.MemFS
}

func newSweep(t *testing.T, call sweptCall) *sweep {
	s := &sweep{t: t, path: t.TempDir(), call: call, files: vfs.NewCrashableMem()}
	require.NoError(t, s.files.MkdirAll(s.path, 0o755))
	d := newFailingDisk(s.path, s.files)
	e, err := d.Open()
	require.NoError(t, err)
	if !call.oldFormat {
		e.UseVersion(version.Current)
	}
	for nth := 1; nth <= 2; nth++ {
		putSweepKeys(e, nth)
		require.NoError(t, e.db.Flush())
	}
	require.NoError(t, d.Close())
	s.files = d.files
	return s
}

// run performs the call while its nth operation fails, and closes the disk.
func (s *sweep) run(n int64, errno syscall.Errno) *failingDisk {
	d := newFailingDisk(s.path, s.files)
	d.errno = errno
	e, err := d.Open()
	require.NoError(s.t, err)
	if s.call.prepare != nil {
		require.NoError(s.t, s.call.prepare(d, e))
	}
	if n < 0 {
		require.NoError(s.t, d.Close()) // the caller wants the state before the call
		return d
	}
	d.call(n, func() error { return s.call.run(d, e) })
	if err := d.Close(); err != nil {
		d.exit(err)
	}
	return d
}

// recover returns the content with which a node starts from the given files.
func (s *sweep) recover(files *vfs.MemFS) uint64 {
	d := newFailingDisk(s.path, files)
	e, err := d.Open()
	require.NoError(s.t, err)
	defer func() { require.NoError(s.t, d.Close()) }()
	return content(e)
}

// TestEveryOperationMayFail makes each file operation of each call fail in turn. The call must
// either take its full effect, or stop the node with the disk's error and take its full effect or
// none.
func TestEveryOperationMayFail(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	for name, call := range sweptCalls {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSweep(t, call)
			before := s.recover(s.run(-1, 0).files)
			after := s.recover(s.run(0, 0).files)
			stops := 0
			for _, errno := range []syscall.Errno{syscall.EIO, syscall.ENOSPC} {
				for n := int64(1); ; n++ {
					d := s.run(n, errno)
					if d.failed == nil {
						break
					}
					failed := fmt.Sprintf("operation %d, %+v, failed with %v", n, *d.failed, errno)
					if d.exitError == nil {
						require.Equal(t, after, s.recover(d.files), failed)
						continue
					}
					stops++
					require.ErrorIs(t, d.exitError, errno, failed)
					require.Contains(t, []uint64{before, after}, s.recover(d.atExit), failed)
				}
			}
			require.Positive(t, stops)
			t.Logf("%d errors stopped the node", stops)
		})
	}
}
