// Package engine implements a node's storage: a single ordered key-value space, written in atomic
// batches.
//
// # Visibility and durability
//
// [Engine.Commit] makes a batch visible to reads immediately and appends it to a write-ahead log,
// but does not wait for the disk. The caller requests a barrier from its world
// (world.Effects.Sync), which uses Disk.Position to determine the commits that the barrier must
// cover. Batches become durable in commit order.
//
// # Layout
//
// Pebble stores everything except Raft entries, and its own WAL is disabled. The engine's log holds
// all batches, and recovery replays those that Pebble had not flushed. Raft entries are stored only
// in that log and located through an in-memory index (engine_log.go, release.go). Callers see a
// single key space. [Engine.Reclaim] returns the space and memory that an idle engine does not
// need. After [Engine.UseVersion], the log holds each value only once (log_references.go), and
// Pebble keeps large values out of its tables (blobs.go).
//
// # Disks
//
// A [Disk] outlives the engines opened on it, just as a physical disk survives crashes. [DirDisk]
// is a directory in the real file system. Package simdisk has a simulated disk, which opens a
// [Manual] database on the file system of package crashfs. [Backend] lists their differences.
//
// # Errors
//
// After a disk failure the engine's content is unknown, so reads and commits panic with a
// [*FailedError]. Open, Sync and Close return errors. Read, ReadRange and views return a
// [*CorruptError] on a checksum mismatch, because that affects only some keys. No other package
// calls Pebble, and Pebble itself never sees a failure of the disk (fail_stop.go).
package engine

import (
	"context"
	"fmt"
	"io"
	"sync/atomic" //tidy:sync the commit count is read from other goroutines

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"ordeal/internal/kv/version"
	"ordeal/world"
)

// Disk is a node's persistent storage. Each node has one, and it survives crashes of the node.
type Disk interface {
	world.Disk
	// Open recovers the durable state and returns an engine for it. It fails if the disk is already
	// open or its content is unreadable.
	Open() (*Engine, error)
}

// Engine is an open disk. In simulation it is used by a single goroutine. On a real disk,
// goroutines may read and commit concurrently, each with its own batches.
type Engine struct {
	// Meter is the part of the backend that callers may use.
	Meter
	backend Backend
	db      database
	log     *engineLog
	// fs is the file system that holds Pebble's tables.
	fs vfs.FS
	// dir is their directory.
	dir string
	// committed is owned by the disk, so that the count continues when the disk is reopened.
	committed *atomic.Uint64
	// newTable returns a writer with the options of the tables in Pebble's bottom level.
	newTable func(vfs.File) tableWriter
	// writtenAtReclaim is the value of engineLog.writtenBytes at the last call of Reclaim.
	writtenAtReclaim int64
	// views are closed with the disk.
	views *viewSet
	// damages tracks the corrupt tables that are known; see damage.go.
	damages *damageTracker
	// cache serves ReadCached. Commit keeps it up to date.
	cache *readCache
	// gaps serves sparse cursors. Commit keeps it up to date.
	gaps *gapSet
	// lastStaging is the number of the last Staging that was created.
	lastStaging uint64
	// writers records the function that last wrote each key. It is nil on a real disk.
	writers writers
	// claimed holds the [start, end) ranges that have an owner. It is nil unless the engine is
	// inert; see observe.go.
	claimed *[]keyRange
	// beforeCommit is called with each batch before it is committed. It is nil unless an observer
	// has set it with Engine.BeforeCommit.
	beforeCommit func(*Batch)
}

// start connects a recovered engine to its backend, and finishes an interrupted ingestion.
func (e *Engine) start(b Backend) error {
	e.Meter = b
	e.backend = b
	e.log.backend = b
	return e.recoverIngestion()
}

// NewBatch returns an empty batch for this engine. Commit resets the batch, so it can be reused.
func (e *Engine) NewBatch() *Batch {
	b := &Batch{batch: e.db.(*pebble.DB).NewBatch()}
	if !e.isInert() {
		b.writers = e.writers
	}
	return b
}

// Commit applies b atomically and resets it. The writes are visible immediately, but a crash may
// lose them until the disk is synced. Committing an empty batch does nothing. Commit panics with a
// *FailedError if Pebble fails, for example on a full disk.
func (e *Engine) Commit(b *Batch) {
	if b.Empty() {
		return
	}
	if e.isInert() {
		// An inert engine discards its writes.
		b.Reset()
		return
	}
	if e.beforeCommit != nil {
		e.beforeCommit(b)
	}
	if err := e.backend.Check(CommitAccess); err != nil {
		panic(&FailedError{Op: fmt.Sprintf("commit %d", e.committed.Load()+1), Cause: err})
	}
	e.backend.BeforeCommit(b)

	size := b.Measure()
	written := b.batch.Repr() // Pebble empties a large batch when it applies it
	if err := e.log.commit(e.db, b); err != nil {
		panic(&FailedError{
			Op:    fmt.Sprintf("commit %d of %d operations, %d bytes", e.committed.Load()+1, b.Count(), b.Size()),
			Cause: err,
		})
	}
	e.cache.update(written)
	e.gaps.update(written)
	e.committed.Add(1)
	e.backend.AfterCommit(size)
	b.Reset()
}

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
	if v < version.V2 || e.isInert() || hasFormat2(e.db) {
		return
	}
	PanicIfFailed(e.backend.Check(NewFileAccess), "raise the format to version %d", v)
	defer e.backend.Begin(FormatActivity)()
	err := e.db.(*pebble.DB).RatchetFormatMajorVersion(formatVersion2)
	PanicIfFailed(err, "raise the format to version %d", v)
	e.log.mu.Lock()
	defer e.log.mu.Unlock()
	e.log.refs.enabled = true
}

// hasFormat2 reports whether db has the formats of cluster version 2.
func hasFormat2(db database) bool { return db.(*pebble.DB).FormatMajorVersion() >= formatVersion2 }

// This package holds Pebble's objects behind the interfaces below to reduce build time. The
// compiler instantiates every generic type reachable from an imported type, even through unexported
// fields and methods. For *pebble.DB that is about 800 functions in each package that uses an
// Engine. Methods whose signatures refer back to the DB require a type assertion. For the same
// reason, code that takes Pebble's options or its descriptions of tables is a function and not a
// method. TestGenericTypesStayHidden in internal/lint checks that.

// database is a *pebble.DB.
type database interface {
	reader
	Flush() error
	Compact(ctx context.Context, start, end []byte, parallelize bool) error
	EstimateDiskUsage(start, end []byte) (uint64, error)
	TestOnlyWaitForCleaning()
}

// reader is a *pebble.DB or a *pebble.Snapshot.
type reader interface {
	Get(key []byte) ([]byte, io.Closer, error)
	Close() error
}

// iterator is a *pebble.Iterator.
type iterator interface {
	SeekGEWithLimit(key, limit []byte) pebble.IterValidityState
	SeekLTWithLimit(key, limit []byte) pebble.IterValidityState
	NextWithLimit(limit []byte) pebble.IterValidityState
	PrevWithLimit(limit []byte) pebble.IterValidityState
	Last() bool
	Key() []byte
	ValueAndErr() ([]byte, error)
	Error() error
	Close() error
}

// writeBatch is a *pebble.Batch.
type writeBatch interface {
	Set(key, value []byte, _ *pebble.WriteOptions) error
	Delete(key []byte, _ *pebble.WriteOptions) error
	DeleteRange(start, end []byte, _ *pebble.WriteOptions) error
	Count() uint32
	Len() int
	Repr() []byte
	Reset()
}

// blockCache is a *pebble.Cache.
type blockCache interface {
	Size() int64
	Reserve(n int) (release func())
}

// tableWriter is a *sstable.Writer.
type tableWriter interface {
	Set(key, value []byte) error
	Close() error
}
