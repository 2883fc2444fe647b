package engine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"ordeal/internal/xslices"
)

// Ingestion adds the tables of a Staging to Pebble without rewriting them. It is atomic with a batch
// although the tables bypass the log, because it takes three steps:
//
//  1. The batch stores the names of the tables under IngestionKey. The tables are already durable.
//  2. Once the batch is durable, Pebble links the tables and removes the original files.
//  3. The next commit deletes the key.
//
// Open repeats steps 2 and 3 if it finds the key. Repeating them is harmless, because no other write
// comes between steps 1 and 3. Nor can the replay of earlier batches overwrite the tables: Pebble
// flushes all writes that overlap a table before it ingests the table.

// copyBatchBytes is the size of the batches in which tables are copied if they cannot be ingested.
const copyBatchBytes = 1 << 20

// Ingest adds the pairs of a finished staging, which override all other writes of the batch. A batch
// can ingest one staging. The commit of the batch must be followed by [Engine.FinishIngestion].
//
// Builds of version 1 would ignore an unfinished ingestion, and so lose the pairs.
func (b *Batch) Ingest(s *Staging) { b.Put(IngestionKey(), []byte(strings.Join(s.names, " "))) }

// FinishIngestion makes the pairs that the last commit has ingested visible, and that commit
// durable. No other commit may run in between, or concurrently. It waits for a few syncs, and for a
// flush if recent writes overlap the pairs. It panics with a *FailedError if the disk fails.
func (e *Engine) FinishIngestion() {
	listed, unfinished := e.Get(IngestionKey())
	if !unfinished {
		return
	}
	// After a crash, the tables that Pebble has already ingested may be gone.
	names := slices.DeleteFunc(strings.Fields(string(listed)), func(name string) bool {
		_, err := e.fs.Stat(e.path(name))
		return errors.Is(err, os.ErrNotExist)
	})
	PanicIfFailed(e.addTables(names), "ingest %d tables", len(names))

	b := e.NewBatch()
	b.Delete(IngestionKey())
	e.Commit(b)
}

// addTables ingests staged tables, or else copies them.
func (e *Engine) addTables(names []string) error {
	if e.backend.ForcesFallback() {
		return e.copyTables(names)
	}
	err := e.ingest(names)
	if pebble.IsCorruptionError(err) {
		// Pebble reads the neighboring keys to choose a level, and one of their blocks is corrupt.
		return e.copyTables(names)
	}
	return err
}

// ingest passes staged tables to Pebble, which removes their files if it succeeds.
func (e *Engine) ingest(names []string) error {
	defer e.backend.Begin(IngestionActivity)()
	if err := e.backend.MakeDurable(IngestionActivity); err != nil {
		return err
	}
	paths := xslices.Map(names, e.path)
	defer e.cache.clear()
	e.gaps.clear()
	stats, err := e.db.(*pebble.DB).IngestWithStats(context.Background(), paths)
	if err != nil {
		return err
	}
	return e.backend.Settle(IngestionActivity, stats.Bytes)
}

// copyTables commits the pairs of staged tables, which reads no other table, and removes the files.
func (e *Engine) copyTables(names []string) error {
	b := e.NewBatch()
	copyPairs := func(_ *sstable.Reader, it sstable.Iterator) error {
		for kv := it.First(); kv != nil; kv = it.Next() {
			value, _, err := kv.Value(nil)
			if err != nil {
				return err
			}
			b.Put(kv.K.UserKey, value)
			if b.Size() >= copyBatchBytes {
				e.Commit(b)
			}
		}
		return nil
	}
	for _, name := range names {
		if err := withTable(e.fs, e.path(name), sstable.IterOptions{}, copyPairs); err != nil {
			return fmt.Errorf("copy table %s: %w", name, err)
		}
	}
	e.Commit(b)
	defer e.backend.Begin(IngestionActivity)()
	if err := e.backend.MakeDurable(IngestionActivity); err != nil {
		return err
	}
	return e.removeFiles(names)
}

// recoverIngestion finishes the ingestion that a crash has interrupted, if any, and deletes all
// other staged tables.
func (e *Engine) recoverIngestion() (err error) {
	defer func() {
		switch failure := recover().(type) {
		case nil:
		case *FailedError:
			err = failure
		case *CorruptError:
			err = failure
		default:
			panic(failure)
		}
	}()
	names, err := e.StagedTables()
	if err != nil {
		return err
	}
	if _, unfinished := e.Get(IngestionKey()); unfinished {
		e.FinishIngestion()
		// This incarnation reuses the names of the tables. If a power loss brought the key back, it
		// would name the tables of another snapshot.
		if err := e.backend.MakeDurable(IngestionActivity); err != nil {
			return err
		}
	}
	return e.removeFiles(names)
}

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

// Len returns the number of tables.
func (s *Staging) Len() int { return len(s.names) }

// startTable creates the next table.
func (s *Staging) startTable() error {
	e := s.eng
	defer e.backend.Begin(StagingActivity)()
	// The word "snapshot" lets a harness that sees only file names aim crashes at these tables.
	name := fmt.Sprintf("%ssnapshot-%d-%d", stagedPrefix, s.number, len(s.names))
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
