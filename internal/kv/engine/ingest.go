package engine

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"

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
	err := e.scanTables(names, func(key, value []byte) {
		b.Put(key, value)
		if b.Size() >= copyBatchBytes {
			e.Commit(b)
		}
	})
	if err != nil {
		return err
	}
	e.Commit(b)
	defer e.backend.Begin(IngestionActivity)()
	if err := e.backend.MakeDurable(IngestionActivity); err != nil {
		return err
	}
	return e.removeFiles(names)
}

// recoverIngestion finishes the ingestion that a crash has interrupted, if any, and deletes all
// other staged tables that are not kept.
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
	if kept, _ := e.Kept(); kept != nil {
		names = slices.DeleteFunc(names, kept.Owns)
		e.lastStaging = kept.number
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
