package crashfs

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync" //tidy:sync parallel tests share the pool, whose old content is never read
	"syscall"

	"github.com/cespare/xxhash/v2"

	"ordeal/internal/xrand"
)

// directory holds the files of a FS, both as a process sees them and as they are on disk.
type directory struct {
	// names holds the current entries.
	names map[string]*inode
	// durable holds the entries as of the last sync. The two maps share their inodes.
	durable map[string]*inode
	// changes holds the changes since the last sync, oldest first.
	changes []dirChange
}

// dirChange is an atomic change of a directory: a creation, a link, a removal or a rename.
type dirChange struct {
	// added is the name that the change gives to inode, or "".
	added string
	// removed is the name that the change takes from inode, or "".
	removed string
	inode   *inode
}

// applyTo changes a set of entries.
func (c dirChange) applyTo(entries map[string]*inode) {
	delete(entries, c.removed)
	if c.added != "" {
		entries[c.added] = c.inode
	}
}

// change changes the current entries.
func (d *directory) change(c dirChange) {
	c.applyTo(d.names)
	d.changes = append(d.changes, c)
}

// sync makes the current entries durable.
func (d *directory) sync() {
	for _, c := range d.changes {
		c.applyTo(d.durable)
		if c.removed != "" && c.inode.handles == 0 && !d.hasName(c.inode) {
			c.inode.data.release() // not even a crash can bring the file back
		}
	}
	d.changes = nil
}

// hasName reports whether a current entry refers to n.
func (d *directory) hasName(n *inode) bool {
	//tidy:maporder the result does not depend on the order
	for _, named := range d.names {
		if named == n {
			return true
		}
	}
	return false
}

// losePower reduces the directory and its files to their state on disk. rng decides which unsynced
// changes have reached the disk. If it is nil, none have. It first decides for the disk as a whole,
// because separate choices for many files would hardly ever all lose everything.
//
// A prefix of the directory's changes survives, because journaling file systems commit them in order.
// Pebble relies on that. Syncing a file does not make its name durable.
func (d *directory) losePower(rng *rand.Rand) {
	extent := noWriteback
	if rng != nil {
		extent = xrand.Pick(rng, diskWritebacks...)
	}
	var seed uint64
	survivors := 0
	switch extent {
	case partialWriteback:
		seed = rng.Uint64()
		survivors = xrand.Between(rng, 0, len(d.changes))
	case fullWriteback:
		survivors = len(d.changes)
	}
	for _, c := range d.changes[:survivors] {
		c.applyTo(d.durable)
	}
	d.changes = nil
	d.names = maps.Clone(d.durable)
	for _, name := range slices.Sorted(maps.Keys(d.names)) {
		switch n := d.names[name]; {
		case extent != partialWriteback:
			n.losePower(extent, nil /* rng */)
		case !n.isDurable():
			// The size of an unfinished table depends on the timing of Pebble's goroutines. Each file
			// has its own random source, so that this size cannot affect another file.
			own := rand.New(rand.NewPCG(seed, xxhash.Sum64String(name)))
			n.losePower(xrand.Pick(own, fileWritebacks...), own)
		}
	}
}

// clone returns a copy of the directory that shares no inode with it.
func (d *directory) clone() directory {
	copies := map[*inode]*inode{}
	copyOf := func(n *inode) *inode {
		if copies[n] == nil {
			copies[n] = n.clone()
		}
		return copies[n]
	}
	c := directory{durable: map[string]*inode{}}
	//tidy:maporder only fills another map
	for name, n := range d.durable {
		c.durable[name] = copyOf(n)
	}
	c.names = maps.Clone(c.durable)
	for _, change := range d.changes {
		change.inode = copyOf(change.inode)
		c.change(change)
	}
	return c
}

// release lets other files reuse the memory of the directory's files, which are unusable afterward.
func (d *directory) release() {
	//tidy:maporder the order in which memory is released has no effect
	for _, n := range d.names {
		n.data.release()
	}
}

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
// FS.FailSyncs.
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

const (
	// chunkBytes is the size of a full chunk.
	chunkBytes = 32 << 10
	// smallFileBytes is the size up to which a file takes less memory than a full chunk.
	smallFileBytes = 4 << 10
)

// chunkPool holds the chunks of deleted files. Compactions replace files so often that new memory
// for them would be a large part of what a run allocates.
var chunkPool = sync.Pool{New: func() any { return new([chunkBytes]byte) }}

// chunks is the content of a file in memory. All chunks but the last are full, so a growing file
// never copies its existing content. The zero value is an empty file.
type chunks [][]byte

// size returns the length of the file in bytes.
func (c chunks) size() int {
	if len(c) == 0 {
		return 0
	}
	return (len(c)-1)*chunkBytes + len(c[len(c)-1])
}

// readAt copies the content at off into p, and returns the number of bytes copied.
func (c chunks) readAt(p []byte, off int) (n int) {
	end := min(off+len(p), c.size())
	for off+n < end {
		at := off + n
		n += copy(p[n:], c[at/chunkBytes][at%chunkBytes:])
	}
	return n
}

// read returns a copy of at most n bytes at off.
func (c chunks) read(off, n int) []byte {
	p := make([]byte, n)
	copied := c.readAt(p, off)
	return p[:copied]
}

// writeAt writes p at off. A gap between the end of the file and off is filled with zeros.
func (c *chunks) writeAt(p []byte, off int) {
	if gap := off - c.size(); gap > 0 {
		c.writeAt(make([]byte, gap), c.size())
	}
	for len(p) > 0 {
		i := off / chunkBytes
		at := off % chunkBytes
		if i == len(*c) {
			*c = append(*c, nil)
		}
		n := min(len(p), chunkBytes-at)
		chunk := (*c)[i]
		if cap(chunk) < chunkBytes && off+n > smallFileBytes {
			chunk = append(chunkPool.Get().(*[chunkBytes]byte)[:0], chunk...)
		}
		// Overwrite what the chunk already has, and append the rest.
		overwritten := copy(chunk[at:], p[:n])
		(*c)[i] = append(chunk, p[overwritten:n]...)
		p = p[n:]
		off += n
	}
}

// truncate shortens the file to n bytes, which must not exceed its size.
func (c *chunks) truncate(n int) {
	*c = (*c)[:(n+chunkBytes-1)/chunkBytes]
	if n%chunkBytes > 0 {
		(*c)[n/chunkBytes] = (*c)[n/chunkBytes][:n%chunkBytes]
	}
}

// release empties the file, and lets other files reuse its memory.
func (c *chunks) release() {
	for _, chunk := range *c {
		if cap(chunk) == chunkBytes {
			chunkPool.Put((*[chunkBytes]byte)(chunk[:chunkBytes]))
		}
	}
	*c = nil
}
