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
// is a directory in the real file system. [SimDisk] runs Pebble on an in-memory file system that
// simulates power loss: a crash keeps an exact number of commits, chosen by the caller, and may
// leave a torn record after them. It can also crash at any file operation (file_crashes.go). A given
// sequence of commits, crashes and opens always produces the same SimDisk content, regardless of how
// Pebble's goroutines are scheduled.
//
// # Errors
//
// After a disk failure the engine's content is unknown, so reads and commits panic with a
// [*FailedError]. Open, Sync and Close return errors. Read, ReadRange and views return a
// [*CorruptError] on a checksum mismatch, because that affects only some keys. No other package
// imports Pebble, and Pebble itself never sees a failure of the disk (fail_stop.go).
package engine

import (
	"fmt"
	"sync/atomic" //tidy:sync the commit count is read from other goroutines

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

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
	db  database
	log *engineLog
	// fs is the file system that holds Pebble's tables.
	fs vfs.FS
	// dir is their directory.
	dir string
	// committed is owned by the disk, so that the count continues when the disk is reopened.
	committed *atomic.Uint64
	// sim is the disk if it is simulated, and otherwise nil.
	sim *SimDisk
	// flusher makes Pebble's flushes deterministic. It is nil on a real disk.
	flusher *flushScheduler
	// reclaimer runs the passes of Reclaim. It is nil on a simulated disk.
	reclaimer *reclaimer
	// space accounts for the reserve file and the memtables. It is nil on a simulated disk.
	space *diskSpace
	// readTimer measures the reads of files. It is nil on a simulated disk.
	readTimer *readTimer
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
	// inert; see inert.go.
	claimed *[]keyRange
	// beforeCommit is the observer of BeforeCommit, or nil.
	beforeCommit func(*Batch)
}

// UsedBytes returns the approximate disk usage in bytes, excluding the log.
func (e *Engine) UsedBytes() uint64 {
	if e.flusher != nil {
		return uint64(*e.flusher.tableBytes + e.flusher.pendingBytes)
	}
	// Pebble's estimate is good only for whole tables. For a range of keys, use ReadSizes.
	n, err := e.db.EstimateDiskUsage([]byte{0}, keysEnd)
	panicIfFailed(err, "estimate disk usage")
	return n
}

// FreeBytes returns the space in bytes that the engine can still use, or math.MaxUint64 if it is
// unknown. It includes the reserve file, and excludes the space that pending flushes will need.
func (e *Engine) FreeBytes() uint64 {
	if e.space != nil {
		return e.space.freeBytes()
	}
	return freeBytes(e.fs, e.dir)
}

// NewBatch returns an empty batch for this engine. Commit resets the batch, so it can be reused.
func (e *Engine) NewBatch() *Batch {
	b := &Batch{batch: e.db.(*pebble.DB).NewBatch()}
	if e.claimed == nil {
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
	if e.claimed != nil {
		// An inert engine discards its writes.
		b.Reset()
		return
	}
	if e.beforeCommit != nil {
		e.beforeCommit(b)
	}
	if e.flusher != nil {
		if err := e.flusher.fs.checkWritable(); err != nil {
			panic(&FailedError{Op: fmt.Sprintf("commit %d", e.committed.Load()+1), Cause: err})
		}
		e.flusher.beforeCommit(b)
		e.sim.beginCommit(b)
	}

	written := b.batch.Repr() // Pebble empties a large batch when it applies it
	if err := e.log.commit(e.db, b); err != nil {
		panic(&FailedError{
			Op:    fmt.Sprintf("commit %d of %d operations, %d bytes", e.committed.Load()+1, b.Count(), b.Size()),
			Cause: err,
		})
	}
	e.cache.update(written)
	e.gaps.update(written)
	if e.space != nil {
		e.space.appliedBytes.Add(uint64(len(written)))
	}
	e.committed.Add(1)
	if e.flusher != nil {
		e.sim.endCommit()
		e.flusher.afterCommit(b)
	}
	b.Reset()
}
