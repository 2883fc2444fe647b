package engine

import (
	"errors"
	"os"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Usage returns two sizes of an open disk, in bytes: used is the size of the WAL plus all key-value
// pairs, and live is the size of the user data alone. Both exclude garbage that awaits compaction,
// because a simulated disk compacts rarely. Counting stops at a corrupt block.
func (d *SimDisk) Usage() (used, live uint64) {
	for _, s := range d.flusher.log.log.Segments() {
		used += uint64(s.Bytes)
	}
	_ = scan(d.db, nil, nil, func(k, v []byte) bool {
		used += uint64(len(k) + len(v))
		if k[0] == spaceData {
			live += uint64(len(k) + len(v))
		}
		return true
	})
	return used, live
}

// pairOverheadBytes is the allowance for the space that a table needs for a pair, in addition to
// the key and the value: a sequence number, offsets, and a share of the index and the filter.
const pairOverheadBytes = 16

// Footprint returns two sizes of an open disk, in bytes: files is the size of all tables, blob files
// and log files, and pairs is the space that the key-value pairs need, except for Raft entries.
func (d *SimDisk) Footprint() (files, pairs uint64) {
	tables, err := fileBytes(d.fs, simDir, func(name string) bool {
		return strings.HasSuffix(name, tableSuffix) || strings.HasSuffix(name, blobSuffix)
	})
	panicIfFailed(err, "list tables")
	_ = scan(d.db, nil, nil, func(k, v []byte) bool { // stops at the first corrupt block
		pairs += uint64(len(k) + len(v) + pairOverheadBytes)
		return true
	})
	return tables + uint64(d.flusher.log.log.FileBytes()), pairs
}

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
