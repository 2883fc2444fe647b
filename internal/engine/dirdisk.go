package engine

import (
	"errors"
	"fmt"
	"sync"        //tidy:sync the real world syncs and closes a disk from other goroutines than the one that commits
	"sync/atomic" //tidy:sync see engine.go
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"ordeal/internal/engine/wal"
)

// DirDisk is a folder of the real file system, which one process at a time can open. Sync, Position and Close may be
// called while other goroutines read and commit; only Close needs them to be done.
type DirDisk struct {
	path string
	// open guards db: syncs hold it shared, so that none meets a database that is being closed.
	open  sync.RWMutex
	db    database
	log   *engineLog
	views *views
	// compactions runs those of db.
	compactions *scheduler
	// lock is the folder's lock file.
	lock *pebble.Lock
	// sizes are those of the log.
	sizes logSizes
	// full is called when a write fails for want of space, by any goroutine of Pebble, before Pebble retries.
	full func()
	// under is the file system of the folder.
	under vfs.FS
	// committed counts from the first opening by this process: a position only ever gets compared within a process.
	committed atomic.Uint64
}

var _ Disk = (*DirDisk)(nil)

// NewDirDisk returns the disk in the folder path, which Open creates if need be.
func NewDirDisk(path string) *DirDisk {
	return &DirDisk{path: path, sizes: dirTurns, under: vfs.Default, full: func() {
		// Pebble would retry for ever and block all commits meanwhile.
		panic(&FailedError{What: "write to disk " + path, Cause: syscall.ENOSPC})
	}}
}

// Open implements Disk.
func (d *DirDisk) Open() (*Engine, error) {
	d.open.Lock()
	defer d.open.Unlock()
	if d.db != nil {
		return nil, fmt.Errorf("open disk %s: it is open already; close it first", d.path)
	}
	found := &damages{}
	if err := d.take(found); err != nil {
		return nil, fmt.Errorf("open disk %s: %w", d.path, errors.Join(err, d.leave()))
	}
	d.views = &views{}
	return &Engine{
		db: d.db, log: d.log, fs: vfs.Default, folder: d.path, committed: &d.committed, views: d.views, damages: found,
	}, nil
}

// take opens the folder. If it fails, leave closes what it has opened.
func (d *DirDisk) take(found *damages) (err error) {
	if err := vfs.Default.MkdirAll(d.path, 0o755); err != nil {
		return err
	}
	if d.lock, err = pebble.LockDirectory(d.path, vfs.Default); err != nil {
		return fmt.Errorf("is another process using it? %w", err)
	}
	fs := &orderedFS{FS: vfs.OnDiskFull(d.under, d.full)}
	o := dirOptions(found)
	d.compactions = newScheduler()
	o.FS, o.Lock, o.Experimental.CompactionScheduler = fs, d.lock, d.compactions
	var flushed atomic.Pointer[engineLog]
	o.EventListener.FlushEnd = func(pebble.FlushInfo) {
		if t := flushed.Load(); t != nil {
			t.flushed.Store(true)
		}
	}
	db, err := pebble.Open(d.path, o)
	if err != nil {
		return err
	}
	d.db = db
	replayed := false
	if d.log, replayed, err = openTurns(fs, d.path, d.db, d.sizes); err != nil {
		return err
	}
	fs.log.Store(d.log.log)
	flushed.Store(d.log)
	if replayed {
		// Lives that end soon must not leave a log that grows from one to the next.
		_, err = d.db.(*pebble.DB).AsyncFlush()
	}
	return err
}

// leave closes what take has opened.
func (d *DirDisk) leave() (err error) {
	db, turns, lock := d.db, d.log, d.lock
	d.db, d.log, d.lock = nil, nil, nil
	if db != nil {
		err = db.Close() // it may still be flushing, and need the log
	}
	if turns != nil {
		err = errors.Join(err, turns.log.Close())
	}
	if lock != nil {
		err = errors.Join(err, lock.Close())
	}
	return err
}

// Position implements world.Disk. It counts the commits of this process.
func (d *DirDisk) Position() uint64 { return d.committed.Load() }

// Sync implements world.Disk. Concurrent syncs share the work.
func (d *DirDisk) Sync() error {
	d.open.RLock()
	defer d.open.RUnlock()
	if d.db == nil {
		return fmt.Errorf("sync disk %s: it is not open", d.path)
	}
	if err := d.log.log.Sync(); err != nil {
		return fmt.Errorf("sync disk %s: commits up to %d may be lost: %w", d.path, d.Position(), err)
	}
	d.compactions.afterSync()
	if err := d.log.afterSync(d.db); err != nil {
		return fmt.Errorf("sync disk %s: release old parts of the log: %w", d.path, err)
	}
	return nil
}

// Crash panics: only the simulated world can take the power from a disk. The real one kills processes.
func (d *DirDisk) Crash(uint64, bool) uint64 {
	panic(fmt.Sprintf("engine: disk %s is real and can't be crashed; kill its process instead", d.path))
}

// Close implements world.Disk. It syncs the log, which the next opening replays; a flush would wait for ever on a full
// disk.
func (d *DirDisk) Close() error {
	d.open.Lock()
	defer d.open.Unlock()
	if d.db == nil {
		return nil
	}
	d.views.closeAll()
	if err := d.leave(); err != nil {
		return fmt.Errorf("close disk %s: %w", d.path, err)
	}
	return nil
}

// dirTurns are the sizes of the log of a real disk. Files are written full a MiB at a time, since a small store should
// take little room.
var dirTurns = logSizes{
	Options: wal.Options{SegmentBytes: 16 << 20, FillBytes: 1 << 20, FreeMax: 16},
	Spare:   64 << 20, Move: 1 << 20, Grow: 128 << 20, Wait: 8 << 20,
}

const (
	dirCacheBytes = 64 << 20
	// dirMemTableBytes is how much data Pebble collects before it flushes. It begins with less and doubles that with use.
	// Each write searches there, which costs the more the less of it the processor's caches hold: see BenchmarkBusyDisk.
	dirMemTableBytes = 8 << 20
	// dirMemTables is how many memtables may wait for their flush before commits are held up.
	dirMemTables = 8
	// dirCompactions is how many compactions may run at once.
	dirCompactions = 2
	// dirL0Compact and dirL0Stop are how many overlapping young tables start a compaction, and hold up commits.
	dirL0Compact = 8
	dirL0Stop    = 100
)

// dirOptions are the options for a store that shares its machine with a few others. The caller must set the file
// system: Pebble's default one starts goroutines that outlive a failed opening.
func dirOptions(found *damages) *pebble.Options {
	o := &pebble.Options{
		FormatMajorVersion:          formatVersion,
		Logger:                      logger{},
		CacheSize:                   dirCacheBytes,
		MemTableSize:                dirMemTableBytes,
		MemTableStopWritesThreshold: dirMemTables,
		L0CompactionThreshold:       dirL0Compact,
		L0StopWritesThreshold:       dirL0Stop,
		CompactionConcurrencyRange:  func() (int, int) { return 1, dirCompactions },
	}
	addCommon(o, found)
	return o
}
