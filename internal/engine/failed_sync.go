package engine

import (
	"fmt"
)

// A failed sync can lose data silently. Linux marks the pages that it could not write as clean:
// reads still return them, and the next sync succeeds without writing them. The loss becomes
// visible only after a power failure. The PostgreSQL community calls this "fsyncgate".

// failSyncs sets whether all syncs fail.
func (fs *crashFS) failSyncs(fail bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.syncsFail = fail
}

// FailSync implements world.SyncFailer.
func (d *SimDisk) FailSync(durable, upTo uint64) (surviving uint64) {
	if d.db == nil {
		return d.committed.Load()
	}
	flusher := d.flusher
	d.synced = max(d.synced, durable)
	durable = d.writeDurableCommits()

	var lastSeq uint64
	var err error
	d.fs.failSyncs(true)
	d.WithoutFaults(func() {
		lastSeq, err = flusher.log.log.SimulateFailedSync(flusher.seqForCommit(max(upTo, durable)))
	})
	d.fs.failSyncs(false)
	if err != nil {
		panic(fmt.Sprintf("engine: simulate failed sync of %d commits: %v", upTo, err))
	}

	// Each commit since the last flush is one log record, starting at nextSeq.
	surviving = flusher.flushed + lastSeq + 1 - flusher.nextSeq
	d.abort(d.fs.unfreeze)
	d.rollBack(surviving, durable)
	return surviving
}
