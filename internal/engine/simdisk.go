package engine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic" //tidy:sync see engine.go

	"github.com/cockroachdb/pebble/v2"

	"ordeal/world"
)

// SimDisk is a simulated disk: a real Pebble on an in-memory file system, with crashes that lose
// exactly the commits that the caller chooses. After StartCrashes, it also crashes by itself at file
// operations, and after StartErrors, single operations fail. Like everything in the simulation, it
// is not safe for concurrent use.
type SimDisk struct {
	// Shrink makes the disk flush, and move the live entries of its log, after 2^Shrink times less
	// data. It takes effect when the disk is opened.
	Shrink int
	// Rand decides which unsynced changes of files survive a power loss, and where the crashes of
	// StartCrashes fall. If it is nil, no such change survives. It must be set before Open.
	Rand *rand.Rand

	fs *crashFS
	db database
	// engine is the engine of the current incarnation.
	engine *Engine
	// blocks is Pebble's block cache in that incarnation.
	blocks blockCache
	// flusher schedules the flushes of the current incarnation.
	flusher *flushScheduler
	// views holds the open views of the current incarnation.
	views *viewSet
	// committed counts the commits on the disk, whether or not they are durable.
	committed atomic.Uint64
	// synced is the number of commits that a sync has covered, or that a power loss has kept.
	synced uint64
	// lastSeq is the sequence number up to which recovery must find all log records. While the disk is
	// open, it is that of the last commit.
	lastSeq uint64
	// flushes counts flushes since the last compaction, across incarnations.
	flushes int
	// tableBytes is the approximate size of all tables in bytes.
	tableBytes int
	// writtenBytes is the size of all commits so far, across incarnations.
	writtenBytes uint64
	// touches counts the commits that have changed no key, across incarnations.
	touches uint64
	// firstUnflushed is the sequence number of the first log record that was not flushed when the
	// last incarnation ended.
	firstUnflushed uint64
	// crashes is nil unless StartCrashes is in effect.
	crashes *crashState
	// errors is nil unless StartErrors is in effect.
	errors *errorState
	// busy is set during an activity, whose parts do not count as activities of their own.
	busy bool
	// corrupted is set once a block of a table has been corrupted.
	corrupted bool
	// image is set from a crash at a file operation until FinishCrash.
	image *crashImage
	// watch notifies the observer of Observe.
	watch diskWatch
}

var (
	_ Disk             = (*SimDisk)(nil)
	_ world.SyncFailer = (*SimDisk)(nil)
	_ world.FileDisk   = (*SimDisk)(nil)
	_ world.WriteMeter = (*SimDisk)(nil)
)

// NewSimDisk returns an empty disk. It uses almost no memory until it is opened.
func NewSimDisk() *SimDisk {
	return &SimDisk{fs: newCrashFS()}
}

// Open implements Disk. Everything that recovery finds becomes durable.
func (d *SimDisk) Open() (*Engine, error) {
	if d.db != nil {
		return nil, errors.New("open simulated disk: already open; close or crash it first")
	}
	if err := d.fs.checkNewFiles(); err != nil {
		return nil, &FailedError{Op: "open simulated disk", Cause: err} // recovery needs to write
	}
	d.TakeSurvivedError() // the previous incarnation has not survived it
	defer d.beginActivity(recoveryActivity)()
	e, err := d.open()
	if isInjected(err) {
		panic(&FailedError{Op: "open simulated disk", Cause: err}) // the process exits
	}
	if err != nil {
		d.Crash(d.committed.Load(), false /* torn */) // closes the database, if it is open
		return nil, fmt.Errorf("open simulated disk after %d commits: %w", d.committed.Load(), err)
	}
	return e, nil
}

// open starts an incarnation. It may leave the database open although it fails.
func (d *SimDisk) open() (*Engine, error) {
	d.fs.rng = d.Rand
	tracker := &damageTracker{}
	ordered := &orderedFS{FS: d.fs}
	stop := func(failure *FailedError) bool { return d.stopInPebble(failure, ordered) }
	flusher := &flushScheduler{
		disk:           d,
		fs:             d.fs,
		pebbleFS:       &deferringFS{FS: &failStopFS{FS: ordered, stop: stop}},
		committed:      &d.committed,
		flushes:        &d.flushes,
		tableBytes:     &d.tableBytes,
		writtenBytes:   &d.writtenBytes,
		flushesStarted: &atomic.Uint64{},
		shrink:         d.Shrink,
	}
	o := simOptions(flusher.pebbleFS, tracker, flusher.flushesStarted)
	o.Cache = pebble.NewCache(simCacheBytes)
	defer o.Cache.Unref() // the database has its own reference
	separation := newValueSeparation(o)
	db, err := pebble.Open(simDir, o)
	if err != nil {
		return nil, err
	}
	separation.rewritesAll.Store(true)
	flusher.db = db
	if err := d.recover(flusher, ordered); err != nil {
		return nil, err
	}
	d.db = db
	d.blocks = o.Cache
	d.flusher = flusher
	d.views = &viewSet{}
	d.engine = &Engine{
		db:        db,
		log:       flusher.log,
		fs:        d.fs,
		dir:       simDir,
		committed: &d.committed,
		sim:       d,
		flusher:   flusher,
		views:     d.views,
		damages:   tracker,
		writers:   writers{},
		cache:     &readCache{bytesMax: simReadCacheBytes},
		gaps:      &gapSet{stepsMin: simGapSteps, countMax: simGapsMax},
	}
	return d.engine, d.engine.recoverIngestion()
}

// recover opens the log and replays it into the newly opened database. This may trigger a
// compaction. On failure, such as an unreadable disk, it closes the database.
func (d *SimDisk) recover(flusher *flushScheduler, ordered *orderedFS) (err error) {
	defer func() {
		if r := recover(); r != nil {
			bad, ok := r.(*FailedError)
			if !ok {
				panic(r)
			}
			err = errors.Join(bad, flusher.log.log.Close())
		}
		if err != nil {
			err = errors.Join(err, flusher.db.Close())
		}
	}()
	if err := flusher.pebbleFS.removeObsolete(flusher.db); err != nil {
		return err
	}
	sizes := simLogSizes
	sizes.GarbageBytes >>= d.Shrink
	sizes.MoveBytes >>= d.Shrink
	if d.crashes != nil || d.errors != nil {
		sizes.PreallocBytes = simPreallocBytes
	}
	var replayed bool
	flusher.log, replayed, err = openLog(d.fs, simDir, flusher.db, sizes)
	if err != nil {
		return err
	}
	recoveredSeq := flusher.log.log.Next() - 1
	if recoveredSeq < d.lastSeq {
		err := fmt.Errorf("log has lost synced records: got %d records, want %d", recoveredSeq, d.lastSeq)
		return errors.Join(err, flusher.log.log.Close())
	}
	ordered.log.Store(flusher.log.log)
	flusher.start(replayed)
	d.reportRecovery(recoveredSeq)
	flusher.log.checkReadable = d.fs.checkEntriesReadable // set only now, so that recovery is not affected
	return nil
}

// Position implements world.Disk. A crash resets it to the number of surviving commits.
func (d *SimDisk) Position() uint64 { return d.committed.Load() }

// WrittenBytes implements world.WriteMeter. It counts the keys, values and Raft entries of commits,
// for which a sync has to wait, but not flushes and compactions, which run in the background.
func (d *SimDisk) WrittenBytes() uint64 { return d.writtenBytes }

// Touches returns the number of commits that have changed no key; see [Batch.Touch].
func (d *SimDisk) Touches() uint64 { return d.touches }

// Durable returns the number of durable commits. Commits become durable through Sync and through
// flushes, which a simulated disk performs after fixed amounts of data.
func (d *SimDisk) Durable() uint64 {
	if d.db == nil || d.flusher.flushing {
		return d.committed.Load()
	}
	return max(d.synced, d.flusher.flushed)
}

// Sync implements world.Disk.
func (d *SimDisk) Sync() error {
	if d.db == nil {
		return errors.New("sync simulated disk: not open")
	}
	d.synced = d.committed.Load()
	return nil
}

// Crash implements world.Disk. If keep is less than Durable(), all durable commits are kept anyway.
// Crash panics if keep exceeds Position(). Afterward the disk is closed and can be reopened; the
// engine, views and batches from before the crash must not be used. A closed disk loses nothing.
func (d *SimDisk) Crash(keep uint64, torn bool) (lost uint64) {
	position := d.committed.Load()
	if keep > position {
		panic(fmt.Sprintf("engine: crash cannot keep %d commits: only %d exist", keep, position))
	}
	if d.db == nil {
		return 0
	}
	keep = max(keep, d.Durable())

	// Commits since the last flush exist only in memory, and each is one log record, so truncating
	// the log fully determines which of them survive.
	var err error
	d.WithoutFaults(func() { err = d.flusher.log.log.SimulateCrash(d.flusher.seqForCommit(keep), torn) })
	if err != nil {
		panic(fmt.Sprintf("engine: crash: write log of %d commits: %v", position, err))
	}
	if keep < position && keep == d.Durable() && !torn {
		d.fs.rng = nil // no byte of the log was written back, and neither was any other change
	}
	d.abort(d.fs.thaw)
	d.rollBack(keep, keep)
	return position - keep
}

// abort closes the database after a simulated process exit, discarding any further writes. The
// callback runs after the close and restores the file system.
func (d *SimDisk) abort(resetFS func()) {
	d.fs.freeze()
	d.views.closeAll()
	if err := d.db.Close(); err != nil {
		panic(fmt.Sprintf("engine: crash: operation in progress or iterator still open: %v", err))
	}
	resetFS()
	d.endIncarnation()
}

// endIncarnation forgets the database, which the caller closes.
func (d *SimDisk) endIncarnation() {
	d.firstUnflushed = d.flusher.nextSeq
	d.db = nil
	d.engine = nil
	d.blocks = nil
	d.flusher = nil
}

// rollBack forgets the commits that a crash has lost. Of the surviving commits, the first durable ones
// are on disk, and the others may be only in the page cache.
func (d *SimDisk) rollBack(surviving, durable uint64) {
	d.lastSeq -= d.committed.Load() - surviving
	d.committed.Store(surviving)
	d.synced = durable
}

// Close implements world.Disk. It does nothing if the disk is not open.
func (d *SimDisk) Close() error {
	if d.db == nil {
		return nil
	}
	db := d.db
	log := d.flusher.log.log
	d.endIncarnation()
	d.views.closeAll()
	var err error
	d.WithoutFaults(func() { err = errors.Join(log.Close(), db.Close()) })
	if err != nil {
		return fmt.Errorf("close simulated disk after %d commits: %w", d.committed.Load(), err)
	}
	d.synced = d.committed.Load()
	return nil
}

// Wipe erases the disk, which must be closed. It does not reset the position.
func (d *SimDisk) Wipe() error {
	if d.db != nil {
		return errors.New("wipe: simulated disk is open")
	}
	d.fs = newCrashFS()
	d.lastSeq = 0
	d.flushes = 0
	d.tableBytes = 0
	d.synced = d.committed.Load()
	d.reportWipe()
	return nil
}
