package engine

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
)

// A failed sync can lose data silently. Linux marks the pages that it could not write as clean:
// reads still return them, and the next sync succeeds without writing them. The loss becomes
// visible only after a power failure. The PostgreSQL community calls this "fsyncgate".

// pageBytes is the size of a page in the page cache, the unit of writeback.
const pageBytes = 4096

// page is a page whose content on disk differs from its content in the page cache.
type page struct {
	// number is the page's offset in its file, divided by pageBytes.
	number int
	// onDisk is the content on disk. It is shorter than a page at the end of a file.
	onDisk []byte
	// dirty is true if the next sync will write the page.
	dirty bool
}

// markDirty must be called before writing length bytes at off. While syncs fail, it saves the
// on-disk content of the affected pages. Pages that were lost earlier become dirty again.
func (n *inode) markDirty(off, length int, syncsFail bool) {
	for at := off / pageBytes; at*pageBytes < off+length; at++ {
		i := slices.IndexFunc(n.lostPages, func(p page) bool { return p.number == at })
		switch {
		case i >= 0:
			n.lostPages[i].dirty = true
		case syncsFail:
			n.lostPages = append(n.lostPages, page{
				number: at,
				onDisk: n.data.read(at*pageBytes, pageBytes),
				dirty:  true,
			})
		}
	}
}

// sync writes the dirty pages. If it fails, it marks them clean without writing them.
func (n *inode) sync(fails bool) error {
	if fails {
		for i := range n.lostPages {
			n.lostPages[i].dirty = false
		}
		return syscall.EIO
	}
	n.synced = n.data.size()
	n.lostPages = slices.DeleteFunc(n.lostPages, func(p page) bool { return p.dirty })
	return nil
}

// revertLostPages reverts the lost pages to their on-disk content, as a power loss does.
func (n *inode) revertLostPages() {
	for _, p := range n.lostPages {
		from := min(p.number*pageBytes, n.data.size())
		onDisk := make([]byte, min(pageBytes, n.data.size()-from))
		copy(onDisk, p.onDisk)
		n.data.writeAt(onDisk, from)
	}
	n.lostPages = nil
}

// failSyncs sets whether all syncs fail.
func (fs *crashFS) failSyncs(fail bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.syncsFail = fail
}

// unfreeze simulates a process exit without power loss: the file system keeps the state that it had
// before freeze.
func (fs *crashFS) unfreeze() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.frozen = false
	fs.locked = false
}

// FailSync implements world.SyncFailer.
func (d *SimDisk) FailSync(durable, upTo uint64) (surviving uint64) {
	if d.db == nil {
		return d.committed.Load()
	}
	// A simulated disk writes its log lazily, so first write the commits that are already durable.
	flusher := d.flusher
	log := flusher.log.log
	durable = max(durable, d.Durable())
	syncErr := log.SyncUpTo(flusher.seqForCommit(durable))

	d.fs.failSyncs(true)
	lastSeq, failErr := log.SimulateFailedSync(flusher.seqForCommit(max(upTo, durable)))
	d.fs.failSyncs(false)
	if err := errors.Join(syncErr, failErr); err != nil {
		panic(fmt.Sprintf("engine: simulate failed sync of %d commits: %v", upTo, err))
	}

	// Each commit since the last flush is one log record, starting at nextSeq.
	surviving = flusher.flushed + lastSeq + 1 - flusher.nextSeq
	d.abort(surviving, d.fs.unfreeze)
	return surviving
}
