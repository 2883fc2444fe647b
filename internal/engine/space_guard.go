package engine

import (
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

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
// compaction.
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
		if f.fs.freeBytes() < f.fs.floorBytes()+uint64(len(p)) {
			f.fs.failed.Store(true)
			return 0, errLowSpace
		}
		f.unchecked = spaceCheckBytes
	}
	return f.File.Write(p)
}
