package engine

import (
	"errors"
	"fmt"
	"sync/atomic" //tidy:sync see engine.go

	"github.com/cockroachdb/pebble/v2"

	"ordeal/world"
)

// SimDisk is a disk of the simulated world: a real Pebble on a file system in memory, with crashes that lose exactly
// the commits that the caller chooses. It is used by one goroutine, like everything in that world.
type SimDisk struct {
	fs *crashFS
	db database
	// pace is the pacer of the current life.
	pace *flushScheduler
	// views are those of the current life.
	views *views
	// committed counts the commits that are on the disk, durable or not.
	committed atomic.Uint64
	// synced is how many commits the last Sync or Close made durable.
	synced uint64
	// flushes counts those since the last compaction, over all lives.
	flushes int
	// tables is about how many bytes there are in tables.
	tables int
	// unflushed is the number of the first record of the log that is not in tables, as of the end of the last life.
	unflushed uint64
}

var (
	_ Disk             = (*SimDisk)(nil)
	_ world.SyncFailer = (*SimDisk)(nil)
)

// NewSimDisk returns an empty disk. It takes no memory to speak of until it is opened.
func NewSimDisk() *SimDisk {
	return &SimDisk{fs: newCrashFS()}
}

// Open implements Disk. Recovery makes durable whatever the last life left behind.
func (d *SimDisk) Open() (*Engine, error) {
	if d.db != nil {
		return nil, errors.New("open simulated disk: it is open already; close it or crash it first")
	}
	if err := d.fs.room(); err != nil {
		return nil, &FailedError{What: "open simulated disk", Cause: err} // recovery has to write
	}
	found := &damages{}
	p := &flushScheduler{fs: d.fs, committed: &d.committed, flushes: &d.flushes, tables: &d.tables, began: &atomic.Uint64{}}
	db, err := pebble.Open(folder, simOptions(d.fs, found, p.began))
	if err == nil {
		p.db = db
		err = d.recover(p)
	}
	if err != nil {
		return nil, fmt.Errorf("open simulated disk after %d commits: %w", d.committed.Load(), err)
	}
	d.db, d.pace, d.views = db, p, &views{}
	return &Engine{
		db: db, log: p.log, fs: d.fs, folder: folder, committed: &d.committed, pace: p, views: d.views, damages: found,
	}, nil
}

// recover opens the log, and gives to a database that was just opened what it has lost. It may have to merge tables, and
// a disk that can't be read is closed.
func (d *SimDisk) recover(p *flushScheduler) (err error) {
	defer func() {
		if r := recover(); r != nil {
			bad, ok := r.(*FailedError)
			if !ok {
				panic(r)
			}
			err = errors.Join(bad, p.log.log.Close())
		}
		if err != nil {
			err = errors.Join(err, p.db.Close())
		}
	}()
	replayed := false
	if p.log, replayed, err = openTurns(d.fs, folder, p.db, simTurns); err != nil {
		return err
	}
	p.start(replayed)
	p.log.readable = d.fs.entriesReadable // from now on: recovery itself has read them already
	return nil
}

// Position implements world.Disk. A crash sets it back to the commits that it left.
func (d *SimDisk) Position() uint64 { return d.committed.Load() }

// Durable returns how many commits are durable. Besides Sync, Pebble itself makes commits durable when it moves them
// from memory into tables; the simulated disk does that at fixed amounts of data.
func (d *SimDisk) Durable() uint64 {
	if d.db == nil {
		return d.committed.Load()
	}
	return max(d.synced, d.pace.flushed)
}

// Sync implements world.Disk.
func (d *SimDisk) Sync() error {
	if d.db == nil {
		return errors.New("sync simulated disk: it is not open")
	}
	d.synced = d.committed.Load()
	return nil
}

// Crash implements world.Disk. A keep below Durable is raised to it, and a keep above Position panics. The disk is
// closed afterwards and can be opened again; engines, views and batches of the life that ended must not be used any
// more. A disk that is not open loses nothing.
func (d *SimDisk) Crash(keep uint64, torn bool) (lost uint64) {
	position := d.committed.Load()
	if keep > position {
		panic(fmt.Sprintf("engine: a crash can't keep %d commits, there are only %d", keep, position))
	}
	if d.db == nil {
		return 0
	}
	keep = max(keep, d.Durable())

	// What was committed since the last flush is in memory only, and each commit is one record of the log: the cut alone
	// decides what is left.
	if err := d.pace.log.log.Cut(d.pace.record(keep), torn); err != nil {
		panic(fmt.Sprintf("engine: crash: write the log of %d commits: %v", position, err))
	}
	d.end(keep, d.fs.thaw)
	return position - keep
}

// end closes the database of a process that is gone, which can't write any more, and leaves so many commits. then says
// what becomes of the files.
func (d *SimDisk) end(left uint64, then func()) {
	d.fs.freeze()
	d.views.closeAll()
	if err := d.db.Close(); err != nil {
		panic(fmt.Sprintf("engine: crash: an operation was still going on, or an iterator is open: %v", err))
	}
	then()
	d.db, d.pace, d.unflushed = nil, nil, d.pace.next
	d.committed.Store(left)
}

// Close implements world.Disk. Closing a disk that is not open does nothing.
func (d *SimDisk) Close() error {
	if d.db == nil {
		return nil
	}
	db, log := d.db, d.pace.log.log
	d.db, d.pace, d.unflushed = nil, nil, d.pace.next
	d.views.closeAll()
	if err := errors.Join(log.Close(), db.Close()); err != nil {
		return fmt.Errorf("close simulated disk after %d commits: %w", d.committed.Load(), err)
	}
	d.synced = d.committed.Load()
	return nil
}
