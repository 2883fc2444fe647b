package engine

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"ordeal/internal/kv/engine/osmem"
)

const (
	// rangeDeleteFlushDelay is the longest time for which a range deletion stays in the memtable.
	// It is a few bytes that may free any amount of space.
	rangeDeleteFlushDelay = 5 * time.Second
	// idleCacheBytes is the amount of cached blocks that a node with few requests may keep.
	idleCacheBytes = 2 << 20
	// An idle process runs the garbage collector again once Go's memory has grown by
	// 1/regrowthDivisor.
	regrowthDivisor = 16
)

// pass describes one pass of a reclaimer.
type pass struct {
	// lowSpace lowers the share of garbage at which tables are compacted.
	lowSpace bool
	// busy leaves the log alone, and compacts only garbage that is certain rather than estimated.
	busy bool
	// memory also releases memory.
	memory bool
	// all flushes and compacts regardless of the cost.
	all bool
}

// reclaimer runs the passes of a real disk (see reclaim.go), one at a time.
type reclaimer struct {
	disk  *DirDisk
	db    database
	log   *engineLog
	fs    *spaceGuardFS
	views *viewSet
	reads *readCache
	blobs *blobKeeper
	// blocks is Pebble's block cache.
	blocks blockCache
	// ctx ends when stop is called.
	ctx    context.Context
	cancel context.CancelFunc

	// shrinking is held while the log is shrunk. It is acquired after running.
	shrinking sync.Mutex
	// changed is set if a pass has written to the disk since memory was last released.
	changed atomic.Bool

	// running is held during a pass, and guards the fields below.
	running sync.Mutex
	survey  survey
	// failure is the state of the disk after the last pass, if that pass could not compact a span.
	failure *failedPass
	// writtenAtRenewal is the value of engineLog.writtenBytes when the memtables were last renewed.
	writtenAtRenewal int64
	// retained is the value of osmem.Retained after memory was last released.
	retained uint64
}

// failedPass records the circumstances of a failure. Until they change, a retry would fail too.
type failedPass struct {
	// tableBytes is the total size of the live tables and blob files.
	tableBytes uint64
	// freeBytes is the free space of the file system.
	freeBytes uint64
}

// request starts a pass in the background. If the previous pass is still running, request starts no
// other. But that pass may wait for a long compaction, so on a nearly full disk request still
// shrinks the log.
func (r *reclaimer) request(p pass) {
	switch {
	case r.running.TryLock():
		go r.runAndUnlock(&r.running, r.run, p)
	case p.lowSpace && r.shrinking.TryLock():
		go r.runAndUnlock(&r.shrinking, r.shrinkLog, p)
	}
}

// runAndUnlock runs a pass or one of its steps, logs a failure, and releases the lock that it
// needs.
func (r *reclaimer) runAndUnlock(held *sync.Mutex, run func(pass) error, p pass) {
	defer held.Unlock()
	defer r.disk.reportPanic()
	if err := run(p); err != nil && r.ctx.Err() == nil {
		slog.Error("engine: reclaim space: " + err.Error())
	}
}

// stop ends the running pass after its current compaction, and prevents further passes.
func (r *reclaimer) stop() {
	r.cancel()
	<-r.blobs.stopped
	r.running.Lock()
	defer r.running.Unlock()
	r.shrinking.Lock()
	defer r.shrinking.Unlock()
}

// run makes one pass. The caller must hold r.running.
func (r *reclaimer) run(p pass) error {
	if err := r.ctx.Err(); err != nil {
		return err
	}
	if p.busy {
		return errors.Join(r.compactTables(p), r.continueSurvey(p))
	}
	r.shrinking.Lock()
	err := r.shrinkLog(p)
	r.shrinking.Unlock()
	err = errors.Join(err, r.compactTables(p), r.continueSurvey(p), r.rewriteBlobs(p))
	if p.memory {
		err = errors.Join(err, r.releaseMemory())
	}
	return err
}

// shrinkLog flushes the memtable and shrinks the log, if either may free enough. Flushing for less
// would turn a trickle of writes into a stream of tiny tables, and those into compactions. The
// caller must hold r.shrinking.
func (r *reclaimer) shrinkLog(p pass) error {
	if err := r.ctx.Err(); err != nil {
		return err
	}
	if err := r.log.log.RemoveFree(); err != nil {
		return err
	}
	r.fs.adjustReserve()
	levels, err := listTables(r.db)
	if err != nil {
		return err
	}
	// Estimate the space in the tables that the unflushed writes may have made obsolete.
	superseded := r.log.unflushedDataOps.Load() * dataEntryBytes(levels)
	if !p.all && !r.log.isOversized() && superseded < r.log.sizes.IdleBytes {
		return nil
	}
	if !r.hasSpace() {
		if p.all {
			return errLowSpace
		}
		return nil
	}
	r.changed.Store(true)
	return r.log.shrink(r.db, r.hasSpace)
}

// hasSpace reports whether the pass may continue with a flush or a step of shrinking the log.
func (r *reclaimer) hasSpace() bool {
	return r.ctx.Err() == nil && r.fs.freeBytes() > r.fs.memTableBytes+uint64(r.log.sizes.MoveBytes)
}

// compactTables compacts the spans that have enough garbage, in key order. Each compaction removes
// its input before the next one starts, so a pass needs free space only for the live data of a few
// tables. A span that does not fit is skipped.
func (r *reclaimer) compactTables(p pass) (firstErr error) {
	if !p.all && !r.shouldCompact(p) {
		return nil
	}
	var after []byte // the start of the last span that was attempted
	for r.ctx.Err() == nil {
		levels, err := listTables(r.db)
		if err != nil {
			return err
		}
		spans := findSpans(levels)
		i := slices.IndexFunc(spans, func(s span) bool { return bytes.Compare(s.start, after) > 0 && p.compacts(s) })
		if i < 0 {
			break
		}
		after = spans[i].start
		err = r.compact(spans[i])
		firstErr = cmp.Or(firstErr, err)
	}
	r.failure = nil
	if firstErr != nil {
		r.failure = &failedPass{tableBytes: r.tableBytes(), freeBytes: r.fs.freeBytes()}
	}
	return errors.Join(firstErr, r.ctx.Err())
}

// compacts reports whether the pass compacts s.
func (p pass) compacts(s span) bool {
	switch {
	case s.garbage == 0:
		return false
	case p.all:
		return true
	case p.busy:
		return s.rangeDeleted >= max(float64(dirLogSizes.IdleBytes), s.bytes/surveyDivisor)
	case s.garbage < float64(dirLogSizes.IdleBytes)/idleDivisor:
		return false // a compaction also flushes, so tiny spans would be compacted on every pass
	case p.lowSpace:
		return s.garbage*lowSpaceDivisor >= s.bytes
	}
	return s.garbage*idleDivisor >= s.bytes
}

// shouldCompact reports whether an automatic pass should look for spans to compact.
func (r *reclaimer) shouldCompact(p pass) bool {
	if f := r.failure; f != nil {
		// Retry only once the tables have changed or the free space has doubled.
		if f.tableBytes == r.tableBytes() && r.fs.freeBytes() <= 2*f.freeBytes {
			return false
		}
	}
	// A compaction would copy the values that a view can see to the bottom level, where they stay.
	return p.lowSpace || r.views.count() == 0
}

// tableBytes returns the total size of the live tables and blob files.
func (r *reclaimer) tableBytes() uint64 {
	m := r.db.(*pebble.DB).Metrics()
	return m.Table.Local.LiveSize + m.BlobFiles.LiveSize
}

// compact merges all tables of a span into the bottom level, and waits until the old files are
// gone.
func (r *reclaimer) compact(s span) error {
	if !r.hasSpace() {
		return errLowSpace
	}
	r.changed.Store(true)
	err := r.db.Compact(r.ctx, s.start, s.end(), true)
	r.db.TestOnlyWaitForCleaning() // see Manual.RemoveObsolete
	if err != nil {
		return fmt.Errorf("compact tables: %w", err)
	}
	return nil
}

// releaseMemory frees the memory that only a busy engine needs.
func (r *reclaimer) releaseMemory() (err error) {
	written := r.log.writtenBytes.Load()
	memTablesUsed := written-r.writtenAtRenewal > r.log.sizes.IdleBytes
	if memTablesUsed && r.hasSpace() {
		r.writtenAtRenewal = written
		r.changed.Store(true)
		err = r.renewMemTables()
	}

	cacheGrew := r.blocks.Size() > idleCacheBytes
	heapGrew := osmem.Retained() > r.retained+r.retained/regrowthDivisor
	if !r.changed.Load() && !cacheGrew && !heapGrew {
		return err
	}
	unreserve := r.blocks.Reserve(dirCacheBytes) // evicts all blocks
	unreserve()
	r.reads.clear()
	r.log.releaseBuffers()
	osmem.Release()
	r.changed.Store(false)
	r.retained = osmem.Retained()
	return err
}

// memTableRenewals is the number of memtables that renewMemTables retires: the two used ones, and a
// new one that stays for recycling.
const memTableRenewals = 3

// renewMemTables replaces Pebble's current memtable and the one that it keeps for recycling by new
// ones, whose pages use no memory until they are written. An open iterator prevents a flushed
// memtable from being recycled. Of those that become free, Pebble keeps the last.
func (r *reclaimer) renewMemTables() (err error) {
	var pins []io.Closer
	for range memTableRenewals {
		var it *pebble.Iterator
		if it, err = r.db.(*pebble.DB).NewIter(nil); err != nil {
			break
		}
		pins = append(pins, it)
		if err = r.db.Flush(); err != nil {
			break
		}
	}
	for _, it := range pins {
		err = errors.Join(err, it.Close())
	}
	return err
}

// Compact frees as much space and memory as possible: it flushes, shrinks the log and merges all
// tables into the bottom level. It may rewrite all data, and runs concurrently with reads and
// commits. It returns an error if the disk is closed meanwhile, or if some tables are corrupt or
// cannot be rewritten within the free space; the other tables are still compacted.
func (d *DirDisk) Compact() error {
	d.dbMu.RLock()
	r := d.reclaimer
	d.dbMu.RUnlock()
	if r == nil {
		return fmt.Errorf("compact disk %s: not open", d.path)
	}
	r.running.Lock()
	defer r.running.Unlock()
	defer d.reportPanic()
	if err := r.run(pass{all: true, memory: true}); err != nil {
		return fmt.Errorf("compact disk %s: %w", d.path, err)
	}
	return nil
}

// FileBytes returns the total size of the disk's files.
func (d *DirDisk) FileBytes() (uint64, error) {
	return fileBytes(d.baseFS, d.path, func(string) bool { return true })
}
