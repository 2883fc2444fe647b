package engine

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic" //tidy:sync see engine.go

	"github.com/cockroachdb/pebble/v2"
)

// Inspect calls f with what a disk holds that was just opened, and on which nothing was committed since: recovery has moved
// all data into tables. It is for observers. It reads the tables beside the engine, past its cache, so that the engine
// meets later troubles of the disk as if nobody had looked.
func (d *SimDisk) Inspect(f func(*DiskReader) error) (err error) {
	d.WithoutFaults(func() {
		o := simOptions(readOnlyFS{d.fs}, &damages{}, &atomic.Uint64{})
		o.ReadOnly = true
		var db *pebble.DB
		if db, err = pebble.Open(folder, o); err != nil {
			err = fmt.Errorf("look at a simulated disk: %w", err)
			return
		}
		defer func() { err = errors.Join(err, db.Close()) }()
		err = f(&DiskReader{db})
	})
	return err
}

// DiskReader is what Look shows.
type DiskReader struct{ db database }

// Scan is View.Scan.
func (g *DiskReader) Scan(start, end []byte, fn func(key, value []byte) bool) error {
	return scan(g.db, start, end, false, fn)
}

// readOnlyFS is the file system of a disk for somebody who reads it while an engine has it open.
type readOnlyFS struct{ *crashFS }

// Lock implements vfs.FS.
func (readOnlyFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }
