package engine

import (
	"strings"

	"ordeal/internal/engine/wal"
)

// fileKind is the role of a file in a disk's directory.
type fileKind string

const (
	segmentFile   fileKind = "log segment"
	markFile      fileKind = "sync mark"
	stagedFile    fileKind = "staged table"
	tableFile     fileKind = "table"
	blobFile      fileKind = "blob file"
	manifestFile  fileKind = "manifest"
	markerFile    fileKind = "marker file"
	optionsFile   fileKind = "options file"
	pebbleLogFile fileKind = "Pebble log"
	otherFile     fileKind = "other file"
	// directoryFile is the directory itself.
	directoryFile fileKind = "directory"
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

// kindOfFile returns the kind of the file with the given base name.
func kindOfFile(name string) fileKind {
	switch {
	case name == wal.MarkName:
		return markFile
	case strings.HasPrefix(name, wal.SlotPrefix):
		return segmentFile
	case strings.HasPrefix(name, stagedPrefix):
		return stagedFile
	case strings.HasSuffix(name, tableSuffix):
		return tableFile
	case strings.HasSuffix(name, blobSuffix):
		return blobFile
	case strings.HasPrefix(name, manifestPrefix):
		return manifestFile
	case strings.HasPrefix(name, "marker."):
		return markerFile
	case strings.HasPrefix(name, optionsPrefix), strings.HasSuffix(name, tempSuffix):
		return optionsFile
	case strings.HasSuffix(name, pebbleLogSuffix):
		return pebbleLogFile
	}
	return otherFile
}

// isWrittenInBackground reports whether a goroutine of Pebble writes such files while other file
// operations proceed. These writes have no reproducible order, and so are no crash points. A power
// loss before the file's sync leaves the same states, because it may keep any prefix.
func (k fileKind) isWrittenInBackground() bool {
	return k == stagedFile || k == tableFile || k == blobFile
}
