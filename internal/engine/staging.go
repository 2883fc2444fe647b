package engine

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// stagedPrefix starts the file name of a table that has not been ingested.
	stagedPrefix = "staged-"
	// stagedSyncBytes is the amount of data after which a staged table starts its writeback. A single
	// large fsync at the end would delay the syncs of the log.
	stagedSyncBytes = 512 << 10
	// bottomLevel is Pebble's last level, whose options staged tables use.
	bottomLevel = 6
)

// Staging builds tables of user data for [Batch.Ingest]. It holds only one block and the index and
// filter of one table in memory. Its methods may run concurrently with those of its engine, but not
// with each other. The tables are deleted when the disk is next opened, unless a committed batch
// ingests them.
type Staging struct {
	eng *Engine `restart:"external"`
	// number distinguishes the tables from those of the engine's other stagings.
	number uint64
	// tableBytes is the size of keys and values after which a new table starts.
	tableBytes int
	// names holds the file names of the tables, in key order.
	names []string
	// writer writes the last table. It is nil between two tables.
	writer tableWriter `restart:"external"`
	// written is the size of the keys and values in the last table.
	written int
	// key is a buffer for the engine key of a pair.
	key []byte
}

// NewStaging returns a staging without tables, and does not access the disk. A table ends with the
// pair that reaches tableBytes.
func (e *Engine) NewStaging(tableBytes int) *Staging {
	e.lastStaging++
	return &Staging{eng: e, number: e.lastStaging, tableBytes: tableBytes}
}

// Add adds a pair, whose user key must be greater than all earlier ones. After an error, only
// Discard may be called.
func (s *Staging) Add(userKey, value []byte) error {
	if len(s.names) > 0 && string(userKey) <= string(UserKey(s.key)) {
		return fmt.Errorf("stage key %x: not after key %x", userKey, UserKey(s.key))
	}
	if s.writer == nil {
		if err := s.startTable(); err != nil {
			return err
		}
	}
	s.key = append(append(s.key[:0], spaceData), userKey...)
	if err := s.writer.Set(s.key, value); err != nil {
		return fmt.Errorf("stage key %x: %w", userKey, err)
	}
	s.written += len(s.key) + len(value)
	if s.written >= s.tableBytes {
		return s.endTable()
	}
	return nil
}

// startTable creates the next table.
func (s *Staging) startTable() error {
	e := s.eng
	defer e.sim.beginActivity(stagingActivity)()
	// The word "snapshot" lets a harness that sees only file names aim crashes at these tables.
	name := fmt.Sprintf("%ssnapshot-%d-%d", stagedPrefix, s.number, len(s.names))
	if e.flusher != nil {
		if err := e.flusher.fs.checkNewFiles(); err != nil {
			return fmt.Errorf("create table %s: %w", name, err)
		}
	}
	f, err := e.fs.Create(e.path(name), vfs.WriteCategoryUnspecified)
	if err != nil {
		return fmt.Errorf("create table %s: %w", name, err)
	}
	f = vfs.NewSyncingFile(f, vfs.SyncingFileOptions{BytesPerSync: stagedSyncBytes})
	s.names = append(s.names, name)
	s.writer = sstable.NewWriter(objstorageprovider.NewFileWritable(f), writerOptions(e))
	s.written = 0
	e.views.setWriting(s, true)
	return nil
}

// writerOptions returns the options with which Pebble writes the tables of its bottom level.
func writerOptions(e *Engine) sstable.WriterOptions {
	var o *pebble.Options
	if e.flusher != nil {
		o = simOptions(e.fs, e.damages, e.flusher.flushesStarted)
	} else {
		o = dirOptions(e.damages)
		o.FS = e.fs
	}
	o.EnsureDefaults()
	return o.MakeWriterOptions(bottomLevel, e.db.(*pebble.DB).TableFormat())
}

// endTable completes and syncs the last table, if it is still open.
func (s *Staging) endTable() error {
	if s.writer == nil {
		return nil
	}
	defer s.eng.sim.beginActivity(stagingActivity)()
	err := s.writer.Close()
	s.writer = nil
	s.eng.views.setWriting(s, false)
	if err != nil {
		return fmt.Errorf("write table %s: %w", s.names[len(s.names)-1], err)
	}
	return nil
}

// Finish makes the tables durable. Afterward they must be either ingested or discarded.
func (s *Staging) Finish() error {
	defer s.eng.sim.beginActivity(stagingActivity)()
	if err := s.endTable(); err != nil {
		return err
	}
	return logDir{fs: s.eng.fs, path: s.eng.dir}.Sync()
}

// Owns reports whether the file of that name is one of the staging's tables.
func (s *Staging) Owns(name string) bool { return slices.Contains(s.names, name) }

// Discard deletes the tables. It must not be called once a batch ingests them. After an error, the
// staging still owns its tables, some of which remain until the disk is next opened.
func (s *Staging) Discard() error {
	defer s.eng.sim.beginActivity(stagingActivity)()
	_ = s.endTable() // the table is deleted anyway
	if err := s.eng.removeFiles(s.names); err != nil {
		return err
	}
	s.names = nil
	return nil
}

// path returns the path of a file in the engine's directory.
func (e *Engine) path(name string) string { return e.fs.PathJoin(e.dir, name) }

// removeFiles removes those of the named files that exist.
func (e *Engine) removeFiles(names []string) (failures error) {
	for _, name := range names {
		if err := e.fs.Remove(e.path(name)); !errors.Is(err, os.ErrNotExist) {
			failures = errors.Join(failures, err)
		}
	}
	return failures
}
