//go:build amd64 || arm64

package disk

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"ordeal/internal/sandbox"
)

// Writes through a shared mapping cannot be intercepted, so a file is not tracked while it has a writable
// one. Some libraries map a file only for a moment, to learn what kind of device holds it. The next write or
// sync of the file therefore decides whether it stays untracked. The functions in this file require d.mu.

// handleMmap records a shared mapping.
func (s *supervisor) handleMmap(c *call, fd uint32) {
	if c.args[3]&unix.MAP_ANONYMOUS != 0 {
		return
	}
	st, ok := s.statDataFile(c, fd)
	id := inodeOf(&st)
	undo := &s.d.undo
	switch {
	case ok && c.args[2]&unix.PROT_WRITE != 0:
		if !undo.untracked[id] && !undo.suspended {
			undo.untrack(id)
			undo.newlyMapped[id] = currentName(fdFile(c.tid, fd))
		}
	case ok:
		undo.mapped[id] = true
	case c.args[5] == ringRequestsOffset:
		s.ringSizes[id] = max(s.ringSizes[id], int(c.args[1]))
	}
}

// reconsiderMapping is called before each write and sync of a file. If the file has been mapped since the last
// of those, and the caller has no such mapping anymore, it is tracked again.
func (s *supervisor) reconsiderMapping(c *call, id inode) {
	undo := &s.d.undo
	path, isNew := undo.newlyMapped[id]
	if !isNew {
		return
	}
	delete(undo.newlyMapped, id)
	all, err := sharedMappings(c.tid)
	if err != nil || slices.ContainsFunc(all, func(m mapping) bool { return m.id.ino == id.ino }) {
		s.d.noteUntracked(path, mappedReason)
		return
	}
	delete(undo.untracked, id)
	undo.mapped[id] = true // another process may still have the mapping, and call msync
}

// mappedReason is the reason for which a mapped file is not tracked.
const mappedReason = "has a writable memory mapping (mmap)"

// noteMappings adds the notes for the mapped files that have had no write or sync since.
func (d *Disk) noteMappings() {
	for _, path := range d.undo.newlyMapped {
		d.noteUntracked(path, mappedReason)
	}
}

// mapsDataFile reports whether a range of a thread's memory overlaps a shared mapping of a data
// file. It returns true if the mappings are unreadable, because a missed sync would lose durable
// data.
func (s *supervisor) mapsDataFile(tid uint32, address, size uint64) bool {
	all, err := sharedMappings(tid)
	return err != nil || slices.ContainsFunc(all, func(m mapping) bool {
		isDataFile := s.d.undo.mapped[m.id] || s.d.undo.untracked[m.id] || s.d.containsPath(m.path)
		return isDataFile && m.end > address && m.start < address+size
	})
}

// mapping is a line of /proc/PID/maps.
type mapping struct {
	// start and end bound its addresses.
	start, end uint64
	// id is the mapped file. Some file systems report another device here than in stat.
	id   inode
	path string
}

// sharedMappings returns the shared mappings of a thread.
func sharedMappings(tid uint32) (all []mapping, err error) {
	text, err := os.ReadFile(sandbox.ProcPath(int(tid), "maps"))
	for line := range strings.SplitSeq(string(text), "\n") {
		var start, end, offset, ino uint64
		var major, minor uint32
		var mode string
		_, err := fmt.Sscanf(line, "%x-%x %s %x %x:%x %d", &start, &end, &mode, &offset, &major, &minor, &ino)
		if err != nil || !strings.HasSuffix(mode, "s") {
			continue
		}
		_, path, _ := strings.Cut(line, "/")
		id := inode{dev: unix.Mkdev(major, minor), ino: ino}
		all = append(all, mapping{start: start, end: end, id: id, path: "/" + path})
	}
	return all, err
}
