package engine

import (
	"errors"
	"slices"
	"strings"
	"sync" //tidy:sync Pebble removes obsolete files from its own goroutine

	"github.com/cockroachdb/pebble/v2/vfs"
)

// deferringFS postpones the removals of obsolete files, which Pebble performs in the background. They
// would otherwise race with other file operations, and a crash would not be reproducible.
type deferringFS struct {
	vfs.FS
	mu sync.Mutex
	// obsolete holds the paths of the files that are waiting for removeObsolete.
	obsolete []string
}

// Unwrap implements vfs.FS.
func (fs *deferringFS) Unwrap() vfs.FS { return fs.FS }

// Remove implements vfs.FS.
func (fs *deferringFS) Remove(path string) error {
	name := fs.PathBase(path)
	kind := kindOfFile(name)
	if kind == stagedFile || kind == markerFile || strings.HasSuffix(name, tempSuffix) {
		return fs.FS.Remove(path) // Pebble waits for these removals
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.obsolete = append(fs.obsolete, path)
	return nil
}

// removeObsolete waits until db has requested all pending removals, and performs them.
func (fs *deferringFS) removeObsolete(db database) (failures error) {
	db.TestOnlyWaitForCleaning() // despite its name, the only way to wait for that goroutine
	fs.mu.Lock()
	defer fs.mu.Unlock()
	slices.Sort(fs.obsolete)
	for _, path := range slices.Compact(fs.obsolete) {
		failures = errors.Join(failures, fs.FS.Remove(path))
	}
	fs.obsolete = nil
	return failures
}
