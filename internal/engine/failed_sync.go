package engine

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
)

// A sync that fails may lose data without anybody hearing of it again. Linux counts the pages that it could not write as
// written: reads go on showing them, and the next sync, which has nothing to do, succeeds. Only a power loss shows what
// the disk has. PostgreSQL met this as fsyncgate.

// pageBytes is how much a system writes at least.
const pageBytes = 4096

// page is a part of a file that the disk has otherwise than reads show it.
type page struct {
	number int
	// onDisk is what the disk has; shorter than a page if the file ended there.
	onDisk []byte
	// dirty says that the next sync writes the page.
	dirty bool
}

// touch is called before so many bytes are written to a place. While syncs fail it notes what the disk has there. In
// other times the pages that were forgotten are all that matters: they get another chance.
func (n *inode) touch(off, length int, syncsFail bool) {
	for at := off / pageBytes; at*pageBytes < off+length; at++ {
		i := slices.IndexFunc(n.lostPages, func(p page) bool { return p.number == at })
		switch {
		case i >= 0:
			n.lostPages[i].dirty = true
		case syncsFail:
			n.lostPages = append(n.lostPages, page{number: at, onDisk: n.data.read(at*pageBytes, pageBytes), dirty: true})
		}
	}
}

// sync writes what is dirty, or forgets that it is.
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

// remember is what a power loss does: reads show what the disk has.
func (n *inode) remember() {
	for _, p := range n.lostPages {
		from := min(p.number*pageBytes, n.data.size())
		onDisk := make([]byte, min(pageBytes, n.data.size()-from))
		copy(onDisk, p.onDisk)
		n.data.writeAt(onDisk, from)
	}
	n.lostPages = nil
}

// failSyncs makes all syncs fail, or ends that.
func (fs *crashFS) failSyncs(fail bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.syncsFail = fail
}

// release ends the life of a process whose machine goes on: the folder shows what it showed before freeze.
func (fs *crashFS) release() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.frozen, fs.locked = false, false
}

// FailSync implements world.SyncFailer.
func (d *SimDisk) FailSync(durable, upTo uint64) (left uint64) {
	if d.db == nil {
		return d.committed.Load()
	}
	p := d.pace
	durable = max(durable, d.Durable())
	err := p.log.log.Keep(p.record(durable))
	d.fs.failSyncs(true)
	last, failed := p.log.log.Fail(p.record(max(upTo, durable)))
	d.fs.failSyncs(false)
	if err = errors.Join(err, failed); err != nil {
		panic(fmt.Sprintf("engine: failed sync of %d commits: %v", upTo, err))
	}
	left = p.flushed + last + 1 - p.next
	d.end(left, d.fs.release)
	return left
}
