package engine

import (
	"errors"
	"os"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"ordeal/internal/kv/engine/wal"
)

// FileKind is the role of a file in a disk's directory.
type FileKind string

// The kinds of files.
const (
	SegmentFile   FileKind = "log segment"
	MarkFile      FileKind = "sync mark"
	StagedFile    FileKind = "staged table"
	TableFile     FileKind = "table"
	BlobFile      FileKind = "blob file"
	ManifestFile  FileKind = "manifest"
	markerFile    FileKind = "marker file"
	optionsFile   FileKind = "options file"
	pebbleLogFile FileKind = "Pebble log"
	otherFile     FileKind = "other file"
	// DirectoryFile is the directory itself.
	DirectoryFile FileKind = "directory"
)

// The parts of the names of Pebble's files.
const (
	tableSuffix     = ".sst"
	blobSuffix      = ".blob"
	pebbleLogSuffix = ".log"
	manifestPrefix  = "MANIFEST-"
	optionsPrefix   = "OPTIONS-"
	// tempSuffix ends the name under which Pebble writes its options file.
	tempSuffix = ".dbtmp"
)

// KindOfFile returns the kind of the file with the given base name.
func KindOfFile(name string) FileKind {
	switch {
	case name == wal.MarkName:
		return MarkFile
	case strings.HasPrefix(name, wal.SlotPrefix):
		return SegmentFile
	case strings.HasPrefix(name, stagedPrefix):
		return StagedFile
	case strings.HasSuffix(name, tableSuffix):
		return TableFile
	case strings.HasSuffix(name, blobSuffix):
		return BlobFile
	case strings.HasPrefix(name, manifestPrefix):
		return ManifestFile
	case strings.HasPrefix(name, "marker."):
		return markerFile
	case strings.HasPrefix(name, optionsPrefix), strings.HasSuffix(name, tempSuffix):
		return optionsFile
	case strings.HasSuffix(name, pebbleLogSuffix):
		return pebbleLogFile
	}
	return otherFile
}

// FileOp is an operation on a file or a directory.
type FileOp string

// The file operations at which a simulated disk can crash.
const (
	OpCreateFile FileOp = "creation"
	OpWriteFile  FileOp = "write"
	OpLinkFile   FileOp = "link"
	OpRemoveFile FileOp = "removal"
	OpSyncFile   FileOp = "sync"
	OpRenameFile FileOp = "rename"
)

// The file operations that change nothing. They can only fail.
const (
	OpOpenFile  FileOp = "opening"
	OpReadFile  FileOp = "read"
	OpStatFile  FileOp = "stat"
	OpCloseFile FileOp = "closing"
)

// fileBytes returns the total size of the files in dir whose names match.
func fileBytes(fs vfs.FS, dir string, matches func(name string) bool) (total uint64, err error) {
	names, err := fs.List(dir)
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		info, err := fs.Stat(fs.PathJoin(dir, name))
		switch {
		case errors.Is(err, os.ErrNotExist): // removed since it was listed
		case err != nil:
			return 0, err
		case matches(name):
			total += uint64(info.Size())
		}
	}
	return total, nil
}
