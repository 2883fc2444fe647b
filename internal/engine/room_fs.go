package engine

import (
	"errors"
	"math"
	"sync/atomic" //tidy:sync Pebble calls its file system from its own goroutines

	"github.com/cockroachdb/pebble/v2/vfs"
)

// errNoRoom reports that reclaiming space would itself have filled the disk.
var errNoRoom = errors.New("too little free space to rewrite the data; delete more data or other files")

const (
	// compactionWrites is the category of the tables that Pebble's compactions write.
	compactionWrites vfs.DiskWriteCategory = "pebble-compaction"
	// roomCheckBytes is the amount that a guarded compaction writes between checks of the free space.
	roomCheckBytes = 256 << 10
)

// roomFS can make compactions fail before they fill the disk, which would stop the node. The size of
// a compaction's output is not known in advance. Pebble removes the output of a failed compaction.
type roomFS struct {
	vfs.FS
	// dir is the disk's directory.
	dir string
	// floorBytes is the free space that guarded compactions leave for flushes and the log.
	floorBytes uint64
	// guarded is set while a reclaimer compacts. Pebble would retry its own compactions at once.
	guarded atomic.Bool
}

// Unwrap implements vfs.FS.
func (fs *roomFS) Unwrap() vfs.FS { return fs.FS }

func (fs *roomFS) freeBytes() uint64 { return freeBytes(fs, fs.dir) }

// freeBytes returns the free space of the file system of dir, or math.MaxUint64 if it is unknown.
func freeBytes(fs vfs.FS, dir string) uint64 {
	u, err := fs.GetDiskUsage(dir)
	if err != nil {
		return math.MaxUint64
	}
	return u.AvailBytes
}

// Create implements vfs.FS.
func (fs *roomFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(path, c)
	if err != nil || c != compactionWrites {
		return f, err
	}
	return &compactionOutput{File: f, fs: fs}, nil
}

// compactionOutput is a table that a compaction is writing.
type compactionOutput struct {
	vfs.File
	fs *roomFS
	// unchecked is the number of bytes that may still be written without checking the free space.
	unchecked int
}

// Write implements vfs.File.
func (f *compactionOutput) Write(p []byte) (int, error) {
	f.unchecked -= len(p)
	if f.unchecked < 0 && f.fs.guarded.Load() {
		if f.fs.freeBytes() < f.fs.floorBytes+uint64(len(p)) {
			return 0, errNoRoom
		}
		f.unchecked = roomCheckBytes
	}
	return f.File.Write(p)
}
