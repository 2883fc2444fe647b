package engine

import (
	"errors"
	"log/slog"
	"math"
	"os"
	"sync"        //tidy:sync Pebble's goroutines release the reserve when a write fails
	"sync/atomic" //tidy:sync see engine.go
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A node that stops adding data in time can still run out of space, because other programs share
// its file system. It would then be unable to start, and even to delete. A real disk therefore
// keeps a reserve file, which it removes when it needs the space, and creates again once the space
// is back. The file has allocated blocks but no content, so its length is 0.

const (
	// reserveFile is the name of the reserve file. Pebble and the log ignore it.
	reserveFile = "reserve"
	// reserveFileBytesMax is enough to flush the memtables that a start replays, and to log deletes.
	reserveFileBytesMax = 32 << 20
	// reserveFileDivisor is the ratio of a node's whole reserve to its reserve file.
	reserveFileDivisor = 4
	// statBlockBytes is the unit in which stat counts the blocks of a file.
	statBlockBytes = 512
)

// ReserveFileBytes returns the size of the reserve file for a node that stops adding data when the
// given number of bytes are free.
func ReserveFileBytes(reserveBytes uint64) uint64 {
	return min(reserveBytes/reserveFileDivisor, reserveFileBytesMax)
}

// diskSpace accounts for the space of a real disk. It is safe for concurrent use.
type diskSpace struct {
	// fs is the underlying file system, whose writes do not wait for free space.
	fs vfs.FS
	// dir is the disk's directory.
	dir string
	// reserveBytes is the size that the reserve file should have. It may be 0.
	reserveBytes uint64

	// mu serializes the creation and the removal of the reserve file.
	mu sync.Mutex
	// heldBytes is the space that the reserve file occupies.
	heldBytes atomic.Uint64

	// appliedBytes is the total size of the batches that were written to memtables.
	appliedBytes atomic.Uint64
	// flushingBytes is the value of appliedBytes when the last flush began.
	flushingBytes atomic.Uint64
	// flushedBytes is the value of appliedBytes when the last successful flush began.
	flushedBytes atomic.Uint64
}

// onFlushBegin records that the memtables are about to be flushed.
func (s *diskSpace) onFlushBegin() { s.flushingBytes.Store(s.appliedBytes.Load()) }

// onFlushed records that the flush has succeeded.
func (s *diskSpace) onFlushed() { s.flushedBytes.Store(s.flushingBytes.Load()) }

// unflushedBytes returns the approximate space that the memtables will need when they are flushed.
func (s *diskSpace) unflushedBytes() uint64 {
	flushed := s.flushedBytes.Load() // first, so that it cannot exceed appliedBytes
	return s.appliedBytes.Load() - flushed
}

// freeBytes implements Meter.FreeBytes.
func (s *diskSpace) freeBytes() uint64 {
	free := freeBytes(s.fs, s.dir)
	if free == math.MaxUint64 {
		return free
	}
	free += s.heldBytes.Load()
	return free - min(free, s.unflushedBytes())
}

// adjustReserve removes the reserve file if the file system has at most neededBytes free, and
// creates it if the node has its whole reserve again. A failure is only logged, because the disk
// works without the file.
func (s *diskSpace) adjustReserve(neededBytes uint64) {
	free := freeBytes(s.fs, s.dir)
	switch {
	case free <= neededBytes:
		s.releaseReserve()
	case s.heldBytes.Load() < s.reserveBytes && free >= max(reserveFileDivisor*s.reserveBytes, neededBytes+s.reserveBytes):
		if err := s.createReserve(); err != nil && !errors.Is(err, errors.ErrUnsupported) {
			slog.Warn("engine: create the reserve file: " + err.Error())
		}
	}
}

// createReserve allocates the blocks of the reserve file.
func (s *diskSpace) createReserve() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, err := s.fs.OpenReadWrite(s.reservePath(), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	err = f.Preallocate(0, int64(s.reserveBytes))
	err = errors.Join(err, f.Close())
	s.measureReserve()
	return err
}

// measureReserve updates heldBytes. A copy of the file has no blocks, and some file systems cannot
// allocate any.
func (s *diskSpace) measureReserve() {
	var held uint64
	if info, err := os.Stat(s.reservePath()); err == nil {
		held = uint64(info.Sys().(*syscall.Stat_t).Blocks) * statBlockBytes
	}
	s.heldBytes.Store(held)
}

// releaseReserve removes the reserve file, and reports whether that has freed any space.
func (s *diskSpace) releaseReserve() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.heldBytes.Load() == 0 {
		return false
	}
	if err := s.fs.Remove(s.reservePath()); err != nil {
		slog.Warn("engine: remove the reserve file: " + err.Error())
		return false
	}
	s.heldBytes.Store(0)
	slog.Warn("engine: the disk is full, so the reserve file was removed", "path", s.reservePath())
	return true
}

func (s *diskSpace) reservePath() string { return s.fs.PathJoin(s.dir, reserveFile) }

// errLowSpace reports that a flush or a compaction would have filled the disk.
var errLowSpace = errors.New("too little free space to rewrite the data; delete more data or other files")

const (
	// compactionWrites is the category of the tables that Pebble's compactions write.
	compactionWrites vfs.DiskWriteCategory = "pebble-compaction"
	// blobRewrites is the category of the blob files that Pebble rewrites to remove garbage.
	blobRewrites vfs.DiskWriteCategory = "pebble-blob-file-rewrite"
	// spaceCheckBytes is the amount that a compaction writes to a table before each check of the
	// free space. A smaller table is always written: it may be all that is left of deleted data.
	spaceCheckBytes = 256 << 10
	// floorLogBytes is the free space that compactions leave for the log.
	floorLogBytes = 8 << 20
	// lowSpacePause delays the compaction after one that did not fit, because Pebble retries at
	// once.
	lowSpacePause = time.Second
)

// spaceGuardFS makes compactions fail before they fill the disk, which would stop the node. The
// size of a compaction's output is not known in advance. Pebble removes the output of a failed
// compaction. Closing the disk ends compactions in the same way.
type spaceGuardFS struct {
	vfs.FS
	// dir is the disk's directory.
	dir string
	// memTableBytes is the size of a memtable, and thus of the largest flush.
	memTableBytes uint64
	// space accounts for the reserve file and the memtables.
	space *diskSpace
	// failed is set if a compaction has failed and no other has paused since.
	failed atomic.Bool
	// closing cancels the compactions, for which Pebble's Close would wait. Its limits on their size ignore
	// the values in blob files, so a single one may rewrite gigabytes.
	closing atomic.Bool
}

// Unwrap implements vfs.FS.
func (fs *spaceGuardFS) Unwrap() vfs.FS { return fs.FS }

func (fs *spaceGuardFS) freeBytes() uint64 { return freeBytes(fs, fs.dir) }

// floorBytes returns the free space that compactions leave for the log, for the pending flushes,
// and for the next one.
func (fs *spaceGuardFS) floorBytes() uint64 {
	return floorLogBytes + fs.space.unflushedBytes() + fs.memTableBytes
}

// adjustReserve removes the reserve file if a flush might not fit, and restores it once there is
// space. Compactions stop earlier, so they never cause its removal.
func (fs *spaceGuardFS) adjustReserve() { fs.space.adjustReserve(fs.memTableBytes + floorLogBytes/2) }

// freeBytes returns the free space of the file system of dir, or math.MaxUint64 if it is unknown.
func freeBytes(fs vfs.FS, dir string) uint64 {
	u, err := fs.GetDiskUsage(dir)
	if err != nil {
		return math.MaxUint64
	}
	return u.AvailBytes
}

// Create implements vfs.FS.
func (fs *spaceGuardFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	isCompaction := c == compactionWrites || c == blobRewrites
	if isCompaction && fs.failed.Swap(false) {
		time.Sleep(lowSpacePause)
	}
	f, err := fs.FS.Create(path, c)
	if err != nil || !isCompaction {
		return f, err
	}
	return &compactionOutput{File: f, fs: fs, unchecked: spaceCheckBytes}, nil
}

// compactionOutput is a table that a compaction is writing.
type compactionOutput struct {
	vfs.File
	fs *spaceGuardFS
	// unchecked is the number of bytes that may still be written without checking the free space.
	unchecked int
}

// Write implements vfs.File.
func (f *compactionOutput) Write(p []byte) (int, error) {
	f.unchecked -= len(p)
	if f.unchecked < 0 {
		if f.fs.closing.Load() {
			return 0, pebble.ErrCancelledCompaction
		}
		if f.fs.freeBytes() < f.fs.floorBytes()+uint64(len(p)) {
			f.fs.failed.Store(true)
			return 0, errLowSpace
		}
		f.unchecked = spaceCheckBytes
	}
	return f.File.Write(p)
}
