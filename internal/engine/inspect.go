package engine

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic" //tidy:sync see engine.go

	"github.com/cockroachdb/pebble/v2"
)

// Inspect calls f with a reader for the disk's tables. The disk must have just been opened, with no
// commits since, so that recovery has flushed all data. Inspect is for observers: it bypasses the
// engine and its cache, so it does not change how later disk faults affect the engine.
func (d *SimDisk) Inspect(f func(*DiskReader) error) (err error) {
	d.WithoutFaults(func() {
		o := simOptions(readOnlyFS{d.fs}, &damageTracker{}, &atomic.Uint64{})
		o.ReadOnly = true
		var db *pebble.DB
		db, err = pebble.Open(simDir, o)
		if err != nil {
			err = fmt.Errorf("inspect simulated disk: %w", err)
			return
		}
		defer func() { err = errors.Join(err, db.Close()) }()
		err = f(&DiskReader{db: db})
	})
	return err
}

// DiskReader gives read-only access to a disk during [SimDisk.Inspect].
type DiskReader struct{ db database }

// Scan is like [View.Scan].
func (r *DiskReader) Scan(start, end []byte, fn func(key, value []byte) bool) error {
	return scan(r.db, start, end, fn)
}

// readOnlyFS lets a reader open a disk that an engine has locked.
type readOnlyFS struct{ *crashFS }

// Lock implements vfs.FS.
func (readOnlyFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }
