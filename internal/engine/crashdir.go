package engine

import (
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/cespare/xxhash/v2"

	"ordeal/internal/xrand"
)

// directory holds the files of a crashFS, both as a process sees them and as they are on disk.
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
