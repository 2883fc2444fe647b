package engine

import (
	"ordeal/internal/engine/wal"
)

// crashImage is the state of a simulated disk at the moment at which its node has crashed.
type crashImage struct {
	// files includes the content of the page cache.
	files directory
	// powerLoss is false if only the process has ended, so that the page cache survives.
	powerLoss bool
	// committed and lastSeq are the disk's fields of the same names.
	committed, lastSeq uint64
	// durable is the number of commits that the crash must not lose.
	durable uint64
}

// captureImage returns the current state of the disk. The caller must hold the mutex of the file
// system.
func (d *SimDisk) captureImage(durable uint64, powerLoss bool) *crashImage {
	return &crashImage{
		files:     d.fs.clone(),
		powerLoss: powerLoss,
		committed: d.committed.Load(),
		lastSeq:   d.lastSeq,
		durable:   durable,
	}
}

// CompleteSync implements world.FileDisk. It usually only records the position, and leaves the log in
// memory until a flush or a crash needs it on disk. It writes the log if a fault may interrupt that.
func (d *SimDisk) CompleteSync(upTo uint64) {
	if d.fs.mayFailLogWrites() {
		d.syncOrExit()
	} else {
		d.provokeCrash()
		d.provokeError()
	}
	d.synced = max(d.synced, upTo)
}

// syncOrExit syncs the log. If that fails, it panics with a *FailedError, and FinishCrash then keeps
// whatever has been written.
func (d *SimDisk) syncOrExit() {
	d.writeDurableCommits()
	panicIfFailed(d.flusher.syncLog(), "sync after commit %d", d.committed.Load())
}

// writeDurableCommits writes the durable commits that are still only in memory, and returns the
// number of durable commits. It must precede any file operation that may be interrupted.
func (d *SimDisk) writeDurableCommits() (durable uint64) {
	if d.db == nil {
		return d.synced
	}
	durable = d.Durable()
	d.WithoutFaults(func() {
		err := d.flusher.log.log.SyncUpTo(d.flusher.seqForCommit(durable))
		panicIfFailed(err, "write the log up to commit %d", durable)
	})
	return durable
}

// FinishCrash implements world.FileDisk.
func (d *SimDisk) FinishCrash() bool {
	if d.image == nil && d.db != nil && d.flusher.log.log.Err() != nil {
		d.exit(d.Durable(), false /* powerLoss */) // Crash could not write the log
	}
	image := d.image
	if image == nil {
		return false
	}
	d.image = nil
	resetFS := func() {
		d.fs.restore(image.files)
		if image.powerLoss {
			d.fs.thaw()
		} else {
			d.fs.unfreeze()
		}
	}
	if d.db != nil {
		d.abort(resetFS)
	} else {
		resetFS() // a failed recovery has closed the database
	}
	d.committed.Store(image.committed)
	d.lastSeq = image.lastSeq

	// The commits that were not durable are the last records up to lastSeq. If the log is corrupt or
	// has lost others too, Open reports that.
	var lost uint64
	d.WithoutFaults(func() {
		if last, err := wal.LastSeq(logDir{fs: d.fs, path: simDir}); err == nil && last < image.lastSeq {
			lost = min(image.lastSeq-last, image.committed-image.durable)
		}
	})
	d.rollBack(image.committed-lost, image.durable)
	return true
}
