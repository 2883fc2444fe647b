package engine

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic" //tidy:sync Pebble reads the policy from its own goroutines

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// From version 2 on, a flush writes large values of user data to a blob file, and the table holds
// only their addresses. Compactions then move the keys and leave most values in place. A value is
// rewritten in two cases:
//
//   - A compaction's output would be scattered over more than blobDepthMax blob files, which slows
//     down scans. The compaction then writes the values to new blob files, in key order.
//   - Too many values in blob files are garbage. Pebble then copies the live values of the emptiest
//     files, one file at a time, without changing the tables.
//
// blobs_real.go handles corrupt blob files, and those whose garbage Pebble cannot remove.

const (
	// blobValueBytesMin is the size of the smallest value that is stored in a blob file.
	blobValueBytesMin = 256
	// blobDepthMax bounds the blob files that hold the values of neighboring keys in one table.
	blobDepthMax = 200
	// busyGarbagePercent is the share of garbage in blob files above which they are rewritten,
	// unless a pass of Reclaim has lowered it.
	busyGarbagePercent = 25
)

// valueSeparation is the part of Pebble's policy for blob files that changes while a disk is open.
type valueSeparation struct {
	// garbagePercent is the share of garbage in blob files above which they are rewritten.
	garbagePercent atomic.Int64
	// rewritesAll makes every compaction rewrite its values. Simulated disks remove garbage in this
	// way, because Pebble rewrites blob files only in the background. Pebble rejects the setting
	// while it opens a database.
	rewritesAll atomic.Bool
	// suspended keeps compactions from reading any blob file, unless rewritesAll is set.
	suspended atomic.Bool
	// isSpaceLow reports whether the disk is too full to rewrite values for the sake of scans. It
	// is nil on a simulated disk.
	isSpaceLow func() bool
}

// newValueSeparation returns the policy of a busy engine, and installs it in o.
func newValueSeparation(o *pebble.Options) *valueSeparation {
	s := &valueSeparation{}
	s.garbagePercent.Store(busyGarbagePercent)
	o.Experimental.ValueSeparationPolicy = s.policy
	return s
}

// policy returns the current policy. Pebble ignores it until the disk has formatVersion2.
func (s *valueSeparation) policy() pebble.ValueSeparationPolicy {
	p := pebble.ValueSeparationPolicy{
		Enabled:               true,
		MinimumSize:           blobValueBytesMin,
		MaxBlobReferenceDepth: blobDepthMax,
		TargetGarbageRatio:    float64(s.garbagePercent.Load()) / 100,
	}
	suspended := s.suspended.Load()
	if suspended {
		p.TargetGarbageRatio = 1
	}
	switch {
	case s.rewritesAll.Load():
		p.MaxBlobReferenceDepth = 0
	case suspended || (s.isSpaceLow != nil && s.isSpaceLow()):
		p.MaxBlobReferenceDepth = noLimit
	}
	return p
}

// hasBlobs reports whether a table refers to blob files.
func hasBlobs(t pebble.SSTableInfo) bool { return len(t.GetBlobReferenceFiles()) > 0 }

// table describes a live table.
type table struct {
	pebble.SSTableInfo
	// bytes is the approximate size of the table and its values in blob files.
	bytes uint64
}

// listTables returns the tables of each level. Pebble reports the values in blob files per level,
// so they are attributed to the tables in proportion to their sizes.
func listTables(db database) ([][]table, error) {
	infos, err := db.(*pebble.DB).SSTables()
	if err != nil {
		return nil, err
	}
	metrics := db.(*pebble.DB).Metrics()
	levels := make([][]table, len(infos))
	for level := range infos {
		var keyBytes uint64
		for _, info := range infos[level] {
			if hasBlobs(info) {
				keyBytes += info.Size
			}
		}
		valuesPerByte := float64(metrics.Levels[level].EstimatedReferencesSize) / float64(max(keyBytes, 1))
		for _, info := range infos[level] {
			t := table{SSTableInfo: info, bytes: info.Size}
			if hasBlobs(info) {
				t.bytes += uint64(valuesPerByte * float64(info.Size))
			}
			levels[level] = append(levels[level], t)
		}
	}
	return levels, nil
}

// errCorruptBlob is wrapped by the errors of reads from a corrupt or missing blob file. It does not
// satisfy pebble.IsCorruptionError.
var errCorruptBlob = errors.New("corrupt blob file")

// isCorruption reports whether err is due to a corrupt table or blob file.
func isCorruption(err error) bool {
	return pebble.IsCorruptionError(err) || errors.Is(err, errCorruptBlob)
}

// blobCheckFS keeps Pebble 2.1 away from three of its error paths for blob files:
//
//   - It panics if it finds corruption while it opens or rewrites a file, which would stop the
//     store at every start. The file system therefore verifies the data first, and returns its own
//     error.
//   - It leaks the reader of a rewrite that fails to read, and panics when it later removes the
//     file. The input is therefore read once before the rewrite starts.
//   - It does not remove a file that it has failed to write, which would fill a nearly full disk.
type blobCheckFS struct {
	vfs.FS
	// rewriting holds the number of the file that Pebble is rewriting. It rewrites one at a time.
	rewriting *atomic.Uint64
}

// Unwrap implements vfs.FS.
func (fs blobCheckFS) Unwrap() vfs.FS { return fs.FS }

// Create implements vfs.FS.
func (fs blobCheckFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c == blobRewrites {
		input := blobName(fs.rewriting.Load())
		if err := fs.readAll(fs.PathJoin(fs.PathDir(path), input)); err != nil {
			return nil, err
		}
	}
	f, err := fs.FS.Create(path, c)
	if err != nil || !strings.HasSuffix(path, blobSuffix) {
		return f, err
	}
	return &blobOutput{File: f, fs: fs.FS, path: path}, nil
}

// blobName returns the name of the blob file with the given number.
func blobName(number uint64) string { return fmt.Sprintf("%06d%s", number, blobSuffix) }

// Pebble documents the index block and the footer of a blob file, but does not export their
// decoders.
const (
	// blobNumberFromEnd is the distance in bytes from the file's number in the footer to its end.
	blobNumberFromEnd = 16
	// blobIndexHeaderBytes is the size of the block's own header.
	blobIndexHeaderBytes = 4
	// blobIndexOffsets is the column with the offset of each value block, and the end of the last.
	blobIndexOffsets = 1
)

// readAll reads all blocks of a blob file.
func (fs blobCheckFS) readAll(path string) error {
	f, err := fs.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	r, err := newBlobReader(f)
	if err != nil {
		return err
	}
	index, err := r.ReadIndexBlock(context.Background(), block.NoReadEnv, nil)
	if err != nil {
		return err
	}
	defer index.Release()
	var columns colblk.BlockDecoder
	columns.Init(index.BlockData(), blobIndexHeaderBytes)
	blocks := columns.Rows()
	offsets := colblk.DecodeColumn(&columns, blobIndexOffsets, blocks+1, colblk.DataTypeUint, colblk.DecodeUnsafeUints)
	var buf []byte
	for i := range blocks {
		size := int(offsets.At(i+1) - offsets.At(i))
		buf = slices.Grow(buf[:0], size)[:size]
		if _, err := f.ReadAt(buf, int64(offsets.At(i))); err != nil {
			return err
		}
	}
	return nil
}

// newBlobReader reads the footer of f. Closing f suffices to release the reader.
func newBlobReader(f vfs.File) (*blob.FileReader, error) {
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return nil, err
	}
	return blob.NewFileReader(context.Background(), readable, blob.FileReaderOptions{})
}

// blobOutput is a blob file that is being written.
type blobOutput struct {
	vfs.File
	fs   vfs.FS
	path string
	// failed is set once a write has failed.
	failed bool
}

// Write implements vfs.File.
func (f *blobOutput) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	f.failed = f.failed || err != nil
	return n, err
}

// Close implements vfs.File. It removes the file if a write has failed.
func (f *blobOutput) Close() error {
	err := f.File.Close()
	if f.failed {
		err = errors.Join(err, f.fs.Remove(f.path))
	}
	return err
}

// Open implements vfs.FS. It verifies the footer of a blob file.
func (fs blobCheckFS) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	if !strings.HasSuffix(path, blobSuffix) {
		return fs.FS.Open(path, opts...)
	}
	// Pebble's options would turn off the kernel's readahead. A scan reads each blob file in order,
	// but alternates between more files than Pebble's own readahead can follow.
	f, err := fs.FS.Open(path)
	checked := &checkedBlob{File: f, name: fs.PathBase(path)}
	if err != nil {
		return nil, checked.openError(err)
	}
	if err := checked.checkFooter(); err != nil {
		_ = f.Close() // nothing was written
		return nil, checked.openError(err)
	}
	return checked, nil
}

// checkedBlob is a blob file that is open for reading.
type checkedBlob struct {
	vfs.File
	name string
	// size is the length of the file in bytes.
	size int64
}

// checkFooter reads the file's size and footer.
func (f *checkedBlob) checkFooter() error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	f.size = info.Size()
	if _, err := newBlobReader(f.File); err != nil {
		return err
	}
	var number [8]byte
	if _, err := f.File.ReadAt(number[:], f.size-blobNumberFromEnd); err != nil {
		return err
	}
	if name := blobName(binary.LittleEndian.Uint64(number[:])); name != f.name {
		return f.corruption(fmt.Errorf("it has the content of %s", name))
	}
	return nil
}

// ReadAt implements vfs.File. Pebble reads either the footer, or exactly one block with its
// trailer.
func (f *checkedBlob) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	if errors.Is(err, io.EOF) {
		return 0, f.corruption(fmt.Errorf("it ends before byte %d", off+int64(len(p))))
	}
	if isFooter := off+int64(len(p)) == f.size; err != nil || isFooter {
		return n, err
	}
	h := block.Handle{Offset: uint64(off), Length: uint64(len(p) - block.TrailerLen)}
	if err := block.ValidateChecksum(block.ChecksumTypeCRC32c, p, h); err != nil {
		return 0, f.corruption(err)
	}
	return n, nil
}

// openError returns the error of Open for the given cause. A missing file counts as corrupt.
func (f *checkedBlob) openError(cause error) error {
	if errors.Is(cause, os.ErrNotExist) || pebble.IsCorruptionError(cause) {
		return f.corruption(cause)
	}
	return cause
}

// corruption returns an error with only the text of cause, so that Pebble does not recognize it.
func (f *checkedBlob) corruption(cause error) error {
	return fmt.Errorf("%w %s: %s", errCorruptBlob, f.name, cause.Error())
}
