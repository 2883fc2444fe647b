package engine

import (
	"math/rand/v2"
	"slices"
	"syscall"

	"ordeal/internal/xrand"
)

const (
	// pageBytes is the size of a page in the page cache, the unit of writeback.
	pageBytes = 4096
	// sectorBytes is the unit that a disk writes atomically.
	sectorBytes = 512
)

// inode is the content of a file. It is guarded by the mutex of its file system.
type inode struct {
	// data is the content that reads return.
	data chunks
	// synced is the size of the file on disk.
	synced int
	// stalePages holds the pages whose content on disk differs from data. It omits those to which
	// bytes were only appended since the last sync.
	stalePages []page
	// handles counts the open files of the inode.
	handles int
}

// page is a page whose content on disk differs from its content in the page cache.
type page struct {
	// number is the page's offset in its file, divided by pageBytes.
	number int
	// onDisk is the content on disk. It is shorter than a page at the end of a file. It is never
	// modified.
	onDisk []byte
	// dirty is true if writeback or the next sync will write the page. A failed sync clears it.
	dirty bool
}

// writeAt writes p to the page cache, and saves the durable content of the pages that it overwrites.
func (n *inode) writeAt(p []byte, off int) {
	if len(p) == 0 {
		return
	}
	for number := off / pageBytes; number*pageBytes < off+len(p); number++ {
		if stale := n.stalePage(number); stale != nil {
			stale.dirty = true
		} else if max(off, number*pageBytes) < n.synced {
			n.savePage(number)
		}
	}
	n.data.writeAt(p, off)
}

// stalePage returns the element of stalePages with the given number, or nil.
func (n *inode) stalePage(number int) *page {
	i := slices.IndexFunc(n.stalePages, func(p page) bool { return p.number == number })
	if i < 0 {
		return nil
	}
	return &n.stalePages[i]
}

// savePage adds a page to stalePages. Its bytes below the synced size must still be those on disk.
func (n *inode) savePage(number int) {
	from := number * pageBytes
	onDisk := n.data.read(from, min(pageBytes, max(0, n.synced-from)))
	n.stalePages = append(n.stalePages, page{number: number, onDisk: onDisk, dirty: true})
}

// sync writes the dirty pages. If it fails, it marks them clean without writing them; see
// failed_sync.go.
func (n *inode) sync(fails bool) error {
	if !fails {
		n.synced = n.data.size()
		n.stalePages = slices.DeleteFunc(n.stalePages, func(p page) bool { return p.dirty })
		return nil
	}
	for at := n.synced; at < n.data.size(); at += pageBytes - at%pageBytes {
		if n.stalePage(at/pageBytes) == nil {
			n.savePage(at / pageBytes)
		}
	}
	for i := range n.stalePages {
		n.stalePages[i].dirty = false
	}
	return syscall.EIO
}

// writeback describes how many of the unsynced changes of a file, or of a whole disk, have reached
// the disk when the power fails.
type writeback uint8

const (
	noWriteback writeback = iota
	// partialWriteback keeps appended bytes up to a page boundary, and a random subset of the
	// overwritten pages or sectors.
	partialWriteback
	fullWriteback
)

// The outcomes of a power loss, in proportion to their frequencies.
var (
	diskWritebacks = []writeback{
		noWriteback, noWriteback,
		partialWriteback, partialWriteback, partialWriteback,
		fullWriteback,
	}
	// fileWritebacks applies to each file of a disk with partialWriteback.
	fileWritebacks = []writeback{noWriteback, partialWriteback, partialWriteback, fullWriteback}
	// writtenShares holds the probabilities with which a file with partialWriteback keeps each
	// overwritten page or sector.
	writtenShares = []float64{0.1, 0.5, 0.5, 0.9}
)

// losePower reduces the file to its content on disk. rng is needed only for partialWriteback.
func (n *inode) losePower(extent writeback, rng *rand.Rand) {
	unit, share := pageBytes, 0.0
	if extent == partialWriteback {
		unit = xrand.Pick(rng, pageBytes, sectorBytes)
		share = xrand.Pick(rng, writtenShares...)
	}

	size := n.synced
	if appended := n.data.size() - n.synced; appended > 0 && extent == partialWriteback {
		size = max(size, xrand.Between(rng, size, size+appended-1)/pageBytes*pageBytes)
	} else if extent == fullWriteback {
		size = n.data.size()
	}
	n.data.truncate(size)
	n.synced = size

	for _, p := range n.stalePages {
		var onDisk [pageBytes]byte
		copy(onDisk[:], p.onDisk)
		from := p.number * pageBytes
		for at := 0; at < pageBytes && from+at < size; at += unit {
			written := extent == fullWriteback || extent == partialWriteback && rng.Float64() < share
			if !p.dirty || !written {
				n.data.writeAt(onDisk[at:min(at+unit, size-from)], from+at)
			}
		}
	}
	n.stalePages = nil
}

// isDurable reports whether a power loss leaves the file unchanged.
func (n *inode) isDurable() bool { return n.synced == n.data.size() && len(n.stalePages) == 0 }

// clone returns a copy of the file without open handles.
func (n *inode) clone() *inode {
	c := &inode{synced: n.synced, stalePages: slices.Clone(n.stalePages)}
	for i, chunk := range n.data {
		c.data.writeAt(chunk, i*chunkBytes)
	}
	return c
}
