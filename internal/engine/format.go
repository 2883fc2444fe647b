package engine

import (
	"github.com/cockroachdb/pebble/v2"

	"ordeal/internal/version"
)

// Pebble's formats are pinned, so that upgrading Pebble does not silently change them. Raising the
// format of a disk is irreversible.
const (
	// formatVersion is the format of a new disk.
	formatVersion = pebble.FormatTableFormatV6
	// formatVersion2 is the format from cluster version 2 on. It enables blob files (blobs.go), and
	// the engine's log takes it as permission to write references (log_references.go).
	formatVersion2 = pebble.FormatValueSeparation
)

// UseVersion permanently allows the engine to write the formats of cluster version v. It does
// nothing if the disk already has them. Like Commit, it panics with a *FailedError if the disk
// fails.
func (e *Engine) UseVersion(v version.Version) {
	if v < version.V2 || e.claimed != nil || hasFormat2(e.db) {
		return
	}
	if e.flusher != nil {
		panicIfFailed(e.flusher.fs.checkNewFiles(), "raise the format to version %d", v)
	}
	defer e.sim.beginActivity(formatActivity)()
	err := e.db.(*pebble.DB).RatchetFormatMajorVersion(formatVersion2)
	panicIfFailed(err, "raise the format to version %d", v)
	e.log.mu.Lock()
	defer e.log.mu.Unlock()
	e.log.refs.enabled = true
}

// hasFormat2 reports whether db has the formats of cluster version 2.
func hasFormat2(db database) bool { return db.(*pebble.DB).FormatMajorVersion() >= formatVersion2 }
