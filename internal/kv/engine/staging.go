package engine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// StagedTables returns the file names of the tables that were neither ingested nor discarded.
func (e *Engine) StagedTables() ([]string, error) {
	names, err := e.fs.List(e.dir)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, stagedPrefix) }), err
}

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
// ingests or keeps them.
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

// Len returns the number of tables.
func (s *Staging) Len() int { return len(s.names) }

// nextName returns the file name of the next table.
func (s *Staging) nextName() string {
	// The word "snapshot" lets a harness that sees only file names aim crashes at these tables.
	return fmt.Sprintf("%ssnapshot-%d-%d", stagedPrefix, s.number, len(s.names))
}

// startTable creates the next table.
func (s *Staging) startTable() error {
	e := s.eng
	defer e.backend.Begin(StagingActivity)()
	name := s.nextName()
	if err := e.backend.Check(NewFileAccess); err != nil {
		return fmt.Errorf("create table %s: %w", name, err)
	}
	f, err := e.fs.Create(e.path(name), vfs.WriteCategoryUnspecified)
	if err != nil {
		return fmt.Errorf("create table %s: %w", name, err)
	}
	f = vfs.NewSyncingFile(f, vfs.SyncingFileOptions{BytesPerSync: stagedSyncBytes})
	s.names = append(s.names, name)
	s.writer = e.newTable(f)
	s.written = 0
	e.views.setWriting(s, true)
	return nil
}

// tableWriters returns Engine.newTable for a database that was opened with o.
func tableWriters(db database, o *pebble.Options) func(vfs.File) tableWriter {
	return func(f vfs.File) tableWriter {
		complete := o.Clone()
		complete.EnsureDefaults()
		options := complete.MakeWriterOptions(bottomLevel, db.(*pebble.DB).TableFormat())
		return sstable.NewWriter(objstorageprovider.NewFileWritable(f), options)
	}
}

// endTable completes and syncs the last table, if it is still open.
func (s *Staging) endTable() error {
	if s.writer == nil {
		return nil
	}
	defer s.eng.backend.Begin(StagingActivity)()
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
	defer s.eng.backend.Begin(StagingActivity)()
	if err := s.endTable(); err != nil {
		return err
	}
	return logDir{fs: s.eng.fs, path: s.eng.dir}.Sync()
}

// Keep lets a finished staging and a note survive restarts, until KeptKey is deleted. An engine keeps at
// most one staging. Builds before version 7 would delete its tables.
func (b *Batch) Keep(s *Staging, note []byte) {
	record := binary.BigEndian.AppendUint64(nil, s.number)
	record = binary.BigEndian.AppendUint64(record, uint64(len(s.names)))
	b.Put(KeptKey(), append(record, note...))
}

// Kept returns the arguments of the last committed [Batch.Keep], or nils.
func (e *Engine) Kept() (s *Staging, note []byte) {
	record, exists := e.Get(KeptKey())
	if !exists {
		return nil, nil
	}
	s = &Staging{eng: e, number: binary.BigEndian.Uint64(record)}
	for range binary.BigEndian.Uint64(record[8:]) {
		s.names = append(s.names, s.nextName())
	}
	return s, record[16:]
}

// Scan calls fn with each user key and value of a finished staging, which fn must not retain. It returns an
// error if a table is corrupt or missing, and panics with a *FailedError if the disk fails.
func (s *Staging) Scan(fn func(userKey, value []byte)) error {
	err := s.eng.scanTables(s.names, func(key, value []byte) { fn(UserKey(key), value) })
	if !errors.Is(err, os.ErrNotExist) && !isCorruption(err) {
		PanicIfFailed(err, "scan staged tables")
	}
	return err
}

// scanTables calls fn with each engine key and value of staged tables.
func (e *Engine) scanTables(names []string, fn func(key, value []byte)) error {
	scan := func(_ *sstable.Reader, it sstable.Iterator) error {
		for kv := it.First(); kv != nil; kv = it.Next() {
			value, _, err := kv.Value(nil)
			if err != nil {
				return err
			}
			fn(kv.K.UserKey, value)
		}
		return nil
	}
	for _, name := range names {
		if err := withTable(e.fs, e.path(name), sstable.IterOptions{}, scan); err != nil {
			return fmt.Errorf("read table %s: %w", name, err)
		}
	}
	return nil
}

// Owns reports whether the file of that name is one of the staging's tables.
func (s *Staging) Owns(name string) bool { return slices.Contains(s.names, name) }

// Discard deletes the tables. It must not be called once a batch ingests them. After an error, the
// staging still owns its tables, some of which remain until the disk is next opened.
func (s *Staging) Discard() error {
	defer s.eng.backend.Begin(StagingActivity)()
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
