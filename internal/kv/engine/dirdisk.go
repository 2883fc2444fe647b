package engine

import (
	"context"
	"errors"
	"fmt"
	"sync"        //tidy:sync a real disk is synced and closed concurrently with commits
	"sync/atomic" //tidy:sync see engine.go
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"ordeal/internal/kv/engine/osmem"
	"ordeal/world"
)

// DirDisk is a Disk in a directory of the real file system. Only one process can open it at a time.
// Sync and Position may be called concurrently with reads and commits; Close must not be.
type DirDisk struct {
	// ReserveFileBytes is the size of the reserve file, or 0 for none; see space.go. It must be set
	// before Open.
	ReserveFileBytes uint64
	// OnFailure receives a failure of the disk that no caller can handle, such as a write that
	// Pebble would retry forever. It may run on any goroutine, and must not return. The default
	// panics with the error. It must be set before Open.
	OnFailure func(error)

	path string
	// dbMu guards db. Sync holds it for reading, so that it never uses a database that is being
	// closed.
	dbMu  sync.RWMutex
	db    database
	log   *engineLog
	views *viewSet
	// compactions schedules the compactions of db.
	compactions *compactionScheduler
	// reclaimer frees the space and memory of db.
	reclaimer *reclaimer
	// readTimer measures the reads of db.
	readTimer *readTimer
	// newTable writes staged tables for db.
	newTable func(vfs.File) tableWriter
	// lock is the directory's lock file.
	lock *pebble.Lock
	// sizes configures the log.
	sizes LogSizes
	// baseFS is the underlying file system.
	baseFS vfs.FS
	// committed counts commits since this process first opened the disk. Positions are only
	// compared within a process.
	committed atomic.Uint64
}

var _ Disk = (*DirDisk)(nil)

// NewDirDisk returns a disk in the directory path. Open creates the directory if necessary.
func NewDirDisk(path string) *DirDisk {
	return &DirDisk{
		OnFailure: func(err error) { panic(err) },
		path:      path,
		sizes:     dirLogSizes,
		baseFS:    vfs.Default,
	}
}

// Open implements Disk.
func (d *DirDisk) Open() (*Engine, error) {
	d.dbMu.Lock()
	defer d.dbMu.Unlock()
	if d.db != nil {
		return nil, fmt.Errorf("open disk %s: already open; close it first", d.path)
	}
	tracker := &damageTracker{}
	if err := d.acquire(tracker); err != nil {
		err = errors.Join(err, d.release())
		return nil, fmt.Errorf("open disk %s: %w", d.path, err)
	}
	e := &Engine{
		db:        d.db,
		log:       d.log,
		fs:        d.baseFS,
		dir:       d.path,
		committed: &d.committed,
		views:     d.views,
		damages:   tracker,
		cache:     d.reclaimer.reads,
		gaps:      &gapSet{stepsMin: dirGapSteps, countMax: dirGapsMax},
		newTable:  d.newTable,
	}
	backend := &dirBackend{
		db:        d.db,
		log:       d.log,
		reclaimer: d.reclaimer,
		readTimer: d.readTimer,
		space:     d.reclaimer.fs.space,
	}
	if err := e.start(backend); err != nil {
		err = errors.Join(err, d.release())
		return nil, fmt.Errorf("open disk %s: %w", d.path, err)
	}
	return e, nil
}

// acquire locks and opens the directory. If it fails, the caller must call release.
func (d *DirDisk) acquire(tracker *damageTracker) (err error) {
	if err := vfs.Default.MkdirAll(d.path, 0o700); err != nil {
		return err
	}
	d.lock, err = pebble.LockDirectory(d.path, vfs.Default)
	if err != nil {
		return fmt.Errorf("lock directory (is another process using it?): %w", err)
	}

	found, err := checkDir(&failStopFS{FS: d.baseFS, stop: d.stopInPebble}, d.path, d.lock)
	if err != nil {
		return err
	}

	osmem.MapLargeAllocations()
	o := dirOptions(tracker)
	// Pebble charges its memtables to the cache: the current one, and one that it keeps for reuse.
	o.Cache = pebble.NewCache(dirCacheBytes + 2*int64(o.MemTableSize))
	defer o.Cache.Unref() // the database has its own reference
	guard := d.guardSpace(o.MemTableSize)
	fs := &orderedFS{FS: guard}
	// The log is checked before Pebble changes any file.
	log, unflushed, err := recoverLog(fs, d.path, found.flushed, d.sizes)
	if err != nil {
		return err
	}
	d.log = log
	fs.log.Store(log.log)

	attachOptions(d, o, fs, guard.space)
	watchTables(o, found.files, d.OnFailure)
	blobs := newBlobKeeper(d.path, o, tracker)
	watchCompactions(o, d.OnFailure)
	db, err := pebble.Open(d.path, o)
	if err != nil {
		return err
	}
	d.db = db
	d.newTable = tableWriters(db, o)
	if err := log.replayAll(db, unflushed); err != nil {
		return err
	}

	d.views = &viewSet{}
	d.reclaimer = &reclaimer{
		db:     d.db,
		log:    d.log,
		fs:     guard,
		views:  d.views,
		reads:  &readCache{bytesMax: dirReadCacheBytes},
		blobs:  blobs,
		blocks: o.Cache,
		disk:   d,
	}
	d.reclaimer.ctx, d.reclaimer.cancel = context.WithCancel(context.Background())
	blobs.start(d.reclaimer.ctx, d.db)
	if len(unflushed) > 0 {
		// Flush, so that the log does not keep growing across short-lived incarnations.
		_, err = d.db.(*pebble.DB).AsyncFlush()
	}
	return err
}

// attachOptions makes the database that is opened with o use fs and the disk's lock, and report
// its flushes and its failures.
func attachOptions(d *DirDisk, o *pebble.Options, fs vfs.FS, space *diskSpace) {
	d.compactions = newScheduler()
	d.readTimer = newReadTimer(fs, d.path)
	o.FS = unusedFilesFS{FS: &failStopFS{FS: d.readTimer, stop: d.stopInPebble}}
	o.Logger = logger{onFailure: d.OnFailure}
	o.Lock = d.lock
	o.Experimental.CompactionScheduler = d.compactions
	log := d.log
	o.EventListener.FlushBegin = func(pebble.FlushInfo) { space.onFlushBegin() }
	o.EventListener.FlushEnd = func(info pebble.FlushInfo) {
		if info.Err == nil {
			space.onFlushed()
		}
		log.flushed.Store(true)
		log.unflushedDataOps.Store(0)
	}
	markManifests(d.path, o, d.OnFailure)
}

// guardSpace creates or removes the reserve file, and returns the file system for Pebble and the
// log.
func (d *DirDisk) guardSpace(memTableBytes uint64) *spaceGuardFS {
	space := &diskSpace{fs: d.baseFS, dir: d.path, reserveBytes: d.ReserveFileBytes}
	onFull := func() {
		if freed := space.releaseReserve(); !freed {
			// Pebble would retry forever and block all commits in the meantime.
			d.OnFailure(&FailedError{Op: "write to disk " + d.path, Cause: syscall.ENOSPC})
		}
	}
	guard := &spaceGuardFS{FS: vfs.OnDiskFull(d.baseFS, onFull), dir: d.path, memTableBytes: memTableBytes, space: space}
	space.measureReserve()
	guard.adjustReserve()
	return guard
}

// release closes everything that acquire opened.
func (d *DirDisk) release() (err error) {
	if d.reclaimer != nil {
		d.reclaimer.stop() // first, because its flushes may wait for compactions
		d.reclaimer.fs.closing.Store(true)
		d.reclaimer = nil
	}
	if d.db != nil {
		err = d.db.Close() // Pebble may still be flushing, which needs the log
		d.db = nil
	}
	if d.log != nil {
		err = errors.Join(err, d.log.log.Close())
		d.log = nil
	}
	if d.lock != nil {
		err = errors.Join(err, d.lock.Close())
		d.lock = nil
	}
	return err
}

// Position implements world.Disk. It counts the commits of this process.
func (d *DirDisk) Position() uint64 { return d.committed.Load() }

// Sync implements world.Disk. Concurrent syncs are coalesced.
func (d *DirDisk) Sync() error {
	d.dbMu.RLock()
	defer d.dbMu.RUnlock()
	if d.db == nil {
		return fmt.Errorf("sync disk %s: not open", d.path)
	}
	if err := d.log.log.Sync(); err != nil {
		return fmt.Errorf("sync disk %s: commits up to %d may be lost: %w", d.path, d.Position(), err)
	}
	d.compactions.afterSync()
	if err := d.log.afterSync(d.db); err != nil {
		return fmt.Errorf("sync disk %s: release old log segments: %w", d.path, err)
	}
	return nil
}

// Crash panics, because only the simulator can cut a disk's power. To crash a real disk, kill its
// process.
func (d *DirDisk) Crash(uint64, bool) uint64 {
	panic(fmt.Sprintf("engine: cannot crash real disk %s; kill its process instead", d.path))
}

// Close implements world.Disk. It syncs the log, which the next Open replays. It does not flush,
// because a flush would block forever on a full disk.
func (d *DirDisk) Close() error {
	d.dbMu.Lock()
	defer d.dbMu.Unlock()
	if d.db == nil {
		return nil
	}
	d.views.closeAll()
	if err := d.release(); err != nil {
		return fmt.Errorf("close disk %s: %w", d.path, err)
	}
	return nil
}

// ReportFailure calls OnFailure if the value of a panic reports that the disk has failed or is
// corrupt. It returns for any other value, which is a bug.
func (d *DirDisk) ReportFailure(panicked any) {
	err, _ := panicked.(error)
	_, failed := errors.AsType[world.DiskFailure](err)
	_, corrupt := errors.AsType[*CorruptError](err)
	if failed || corrupt {
		d.OnFailure(err)
	}
}

// stopInPebble implements failStopFS.stop. OnFailure returns only in tests, which must then be able
// to close the disk.
func (d *DirDisk) stopInPebble(failure *FailedError) (repeat bool) {
	d.OnFailure(failure)
	return true
}

// reportPanic passes the value of a panic to ReportFailure, and otherwise lets the panic continue.
// It must be deferred.
func (d *DirDisk) reportPanic() {
	if panicked := recover(); panicked != nil {
		d.ReportFailure(panicked)
		panic(panicked)
	}
}
