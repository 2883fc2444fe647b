// Package simdisk implements the disk of a simulated node: the real engine on the file system of
// package crashfs.
//
// A crash keeps an exact number of commits, chosen by the caller, and may leave a torn record after
// them. The disk can also crash or fail at any file operation (file_crashes.go, file_errors.go). A
// given sequence of commits, crashes and opens always produces the same content, regardless of how
// Pebble's goroutines are scheduled (incarnation.go).
package simdisk

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic" //tidy:sync the engine shares its commit count with other goroutines

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/crashfs"
	"ordeal/world"
)

// Disk is a simulated disk: a real Pebble on an in-memory file system, with crashes that lose
// exactly the commits that the caller chooses. After StartCrashes, it also crashes by itself at file
// operations, and after StartErrors, single operations fail. Like everything in the simulation, it
// is not safe for concurrent use.
type Disk struct {
	// Shrink makes the disk flush, and move the live entries of its log, after 2^Shrink times less
	// data. It takes effect when the disk is opened.
	Shrink int
	// Rand decides which unsynced changes of files survive a power loss, and where the crashes of
	// StartCrashes fall. If it is nil, no such change survives. It must be set before Open.
	Rand *rand.Rand

	fs *crashfs.FS
	// current is nil while the disk is closed.
	current *incarnation
	// committed counts the commits on the disk, whether or not they are durable.
	committed atomic.Uint64
	// synced is the number of commits that a sync has covered, or that a power loss has kept.
	synced uint64
	// lastSeq is the sequence number up to which recovery must find all log records. While the disk is
	// open, it is that of the last commit.
	lastSeq uint64
	// flushes counts flushes since the last compaction, across incarnations: recovery also
	// flushes, and a disk that crashes often must not accumulate small tables.
	flushes int
	// tableBytes is the approximate size of all tables in bytes, excluding data overwritten before
	// the last compaction. It depends only on the commits.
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
	_ engine.Disk      = (*Disk)(nil)
	_ world.SyncFailer = (*Disk)(nil)
	_ world.FileDisk   = (*Disk)(nil)
	_ world.WriteMeter = (*Disk)(nil)
)

// New returns an empty disk. It uses almost no memory until it is opened.
func New() *Disk {
	return &Disk{fs: crashfs.New()}
}

// Open implements engine.Disk. Everything that recovery finds becomes durable.
func (d *Disk) Open() (*engine.Engine, error) {
	if d.current != nil {
		return nil, errors.New("open simulated disk: already open; close or crash it first")
	}
	if err := d.fs.Check(engine.NewFileAccess); err != nil {
		return nil, &engine.FailedError{Op: "open simulated disk", Cause: err} // recovery needs to write
	}
	d.TakeSurvivedError() // clears the flag, since the incarnation that met the error has ended
	defer d.beginActivity(recoveryActivity)()
	e, err := d.open()
	if isInjected(err) {
		panic(&engine.FailedError{Op: "open simulated disk", Cause: err}) // the process exits
	}
	if err != nil {
		d.Crash(d.committed.Load(), false /* torn */) // closes the database, if it is open
		return nil, fmt.Errorf("open simulated disk after %d commits: %w", d.committed.Load(), err)
	}
	return e, nil
}

// open starts an incarnation. It may leave the database open although it fails.
func (d *Disk) open() (*engine.Engine, error) {
	d.fs.Rand = d.Rand
	db, err := engine.OpenManual(d.fs, crashfs.Dir, d.stopInPebble)
	if err != nil {
		return nil, err
	}
	s := &incarnation{disk: d, db: db, fs: d.fs, shrink: d.Shrink}
	if err := d.replayLog(s); err != nil {
		return nil, err
	}
	d.current = s
	s.engine, err = db.Start(s, &d.committed)
	return s.engine, err
}

// preallocBytes is the preallocation of the log in an incarnation that starts while its
// file operations may crash or fail. Other incarnations save that work.
const preallocBytes = 1 << 10

// replayLog opens the log and replays it into the newly opened database. This may trigger a
// compaction. On failure, such as an unreadable disk, it closes the database.
func (d *Disk) replayLog(s *incarnation) (err error) {
	defer func() {
		if r := recover(); r != nil {
			bad, ok := r.(*engine.FailedError)
			if !ok {
				panic(r)
			}
			err = errors.Join(bad, s.log.Close())
		}
		if err != nil {
			err = errors.Join(err, s.db.Close())
		}
	}()
	if err := s.db.RemoveObsolete(); err != nil {
		return err
	}
	sizes := engine.SimLogSizes
	sizes.GarbageBytes >>= d.Shrink
	sizes.MoveBytes >>= d.Shrink
	if d.crashes != nil || d.errors != nil {
		sizes.PreallocBytes = preallocBytes
	}
	s.garbageBytes = sizes.GarbageBytes
	var replayed bool
	s.log, replayed, err = s.db.ReplayLog(sizes)
	if err != nil {
		return err
	}
	recoveredSeq := s.log.Next() - 1
	if recoveredSeq < d.lastSeq {
		err := fmt.Errorf("log has lost synced records: got %d records, want %d", recoveredSeq, d.lastSeq)
		return errors.Join(err, s.log.Close())
	}
	s.start(replayed)
	d.reportRecovery(recoveredSeq)
	return nil
}

// Position implements world.Disk. A crash resets it to the number of surviving commits.
func (d *Disk) Position() uint64 { return d.committed.Load() }

// WrittenBytes implements world.WriteMeter. It counts the keys, values and Raft entries of commits,
// for which a sync has to wait, but not flushes and compactions, which run in the background.
func (d *Disk) WrittenBytes() uint64 { return d.writtenBytes }

// Touches returns the number of commits that have changed no key; see [engine.Batch.Touch].
func (d *Disk) Touches() uint64 { return d.touches }

// Durable returns the number of durable commits. Commits become durable through Sync and through
// flushes, which a simulated disk performs after fixed amounts of data.
func (d *Disk) Durable() uint64 {
	if d.current == nil || d.current.flushing {
		return d.committed.Load()
	}
	return max(d.synced, d.current.flushed)
}

// Sync implements world.Disk.
func (d *Disk) Sync() error {
	if d.current == nil {
		return errors.New("sync simulated disk: not open")
	}
	d.synced = d.committed.Load()
	return nil
}

// Crash implements world.Disk. If keep is less than Durable(), all durable commits are kept anyway.
// Crash panics if keep exceeds Position(). Afterward the disk is closed and can be reopened; the
// engine, views and batches from before the crash must not be used. A closed disk loses nothing.
func (d *Disk) Crash(keep uint64, torn bool) (lost uint64) {
	position := d.committed.Load()
	if keep > position {
		panic(fmt.Sprintf("engine: crash cannot keep %d commits: only %d exist", keep, position))
	}
	if d.current == nil {
		return 0
	}
	keep = max(keep, d.Durable())

	// Commits since the last flush exist only in memory, and each is one log record, so truncating
	// the log fully determines which of them survive.
	var err error
	d.WithoutFaults(func() { err = d.current.log.SimulateCrash(d.current.seqForCommit(keep), torn) })
	if err != nil {
		panic(fmt.Sprintf("engine: crash: write log of %d commits: %v", position, err))
	}
	if keep < position && keep == d.Durable() && !torn {
		d.fs.Rand = nil // no byte of the log was written back, and neither was any other change
	}
	d.abort(d.fs.RestartMachine)
	d.rollBack(keep, keep)
	return position - keep
}

// abort closes the database after a simulated process exit, discarding any further writes. The
// callback runs after the close and restores the file system.
func (d *Disk) abort(resetFS func()) {
	d.fs.Freeze()
	d.current.db.CloseViews()
	if err := d.current.db.Close(); err != nil {
		panic(fmt.Sprintf("engine: crash: operation in progress or iterator still open: %v", err))
	}
	resetFS()
	d.endIncarnation()
}

// endIncarnation forgets the database, which the caller closes.
func (d *Disk) endIncarnation() {
	d.firstUnflushed = d.current.nextSeq
	d.current = nil
}

// rollBack forgets the commits that a crash has lost. surviving is the number of commits that
// remain. Those up to number durable are on disk, and the later ones may be only in the page cache.
func (d *Disk) rollBack(surviving, durable uint64) {
	d.lastSeq -= d.committed.Load() - surviving
	d.committed.Store(surviving)
	d.synced = durable
}

// Close implements world.Disk. It does nothing if the disk is not open.
func (d *Disk) Close() error {
	if d.current == nil {
		return nil
	}
	db := d.current.db
	log := d.current.log
	d.endIncarnation()
	db.CloseViews()
	var err error
	d.WithoutFaults(func() { err = errors.Join(log.Close(), db.Close()) })
	if err != nil {
		return fmt.Errorf("close simulated disk after %d commits: %w", d.committed.Load(), err)
	}
	d.synced = d.committed.Load()
	return nil
}

// Wipe erases the disk, which must be closed. It does not reset the position.
func (d *Disk) Wipe() error {
	if d.current != nil {
		return errors.New("wipe: simulated disk is open")
	}
	d.fs = crashfs.New()
	d.lastSeq = 0
	d.flushes = 0
	d.tableBytes = 0
	d.synced = d.committed.Load()
	d.reportWipe()
	return nil
}

// Copy returns a new disk with the files of d, which must be closed, and without its faults.
func (d *Disk) Copy() *Disk {
	c := New()
	c.fs.Restore(d.fs.Capture())
	return c
}

// FailSync implements world.SyncFailer.
func (d *Disk) FailSync(durable, upTo uint64) (surviving uint64) {
	if d.current == nil {
		return d.committed.Load()
	}
	s := d.current
	d.synced = max(d.synced, durable)
	durable = d.writeDurableCommits()

	var lastSeq uint64
	var err error
	d.fs.FailSyncs(true)
	d.WithoutFaults(func() {
		lastSeq, err = s.log.SimulateFailedSync(s.seqForCommit(max(upTo, durable)))
	})
	d.fs.FailSyncs(false)
	if err != nil {
		panic(fmt.Sprintf("engine: simulate failed sync of %d commits: %v", upTo, err))
	}

	// Each commit since the last flush is one log record, starting at nextSeq.
	surviving = s.flushed + lastSeq + 1 - s.nextSeq
	d.abort(d.fs.RestartProcess)
	d.rollBack(surviving, durable)
	return surviving
}
