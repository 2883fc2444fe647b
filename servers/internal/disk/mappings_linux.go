//go:build amd64 || arm64

package disk

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"ordeal/internal/sandbox"
)

// Stores to a shared mapping cannot be intercepted, so a file gets an image before any of its mappings
// becomes writable; see image_linux.go. The functions in this file require d.mu.

// handleMmap prepares for the stores to a shared mapping.
func (s *supervisor) handleMmap(c *call, fd uint32) {
	if c.args[3]&unix.MAP_ANONYMOUS != 0 {
		return
	}
	st, ok := s.statDataFile(c, fd)
	if !ok || !isRegular(&st) {
		return
	}
	if c.args[2]&unix.PROT_WRITE != 0 {
		s.d.keepImage(&st, fdFile(c.tid, fd))
	} else if _, flags, err := s.fds.position(c.tid, fd, inodeOf(&st)); err != nil || isWritable(flags) {
		s.mayUnprotect = true
	}
}

// handleMprotect prepares for the stores to mappings that become writable.
func (s *supervisor) handleMprotect(c *call) {
	if !s.mayUnprotect {
		return
	}
	all, err := s.dataMappings(c)
	if err != nil {
		s.checkAccess(c)
	}
	for _, m := range all {
		var st unix.Stat_t
		if s.d.containsPath(m.path) && unix.Stat(m.path, &st) == nil {
			s.d.keepImage(&st, m.path)
		}
	}
}

// handleMsync syncs the parts of data files that are mapped in a range of memory.
func (s *supervisor) handleMsync(c *call) verdict {
	all, err := s.dataMappings(c)
	if err != nil { // a missed sync would lose durable data
		return s.hangIfPoweredOff(verdict{kind: actionSyncThenContinue, syncs: []span{whole(allFiles)}})
	}
	if len(all) == 0 {
		return passThrough
	}
	if err := s.d.injectError(trapSync, all[0].path); err != nil {
		return emulated(err)
	}
	if s.d.fireTrap(beforeCall, trapSync, all[0].path) {
		return verdict{kind: actionHang}
	}
	v := verdict{kind: actionSyncThenContinue}
	for _, m := range all {
		v.syncs = append(v.syncs, m.span)
	}
	return s.hangIfPoweredOff(v)
}

// mapping is a part of a file that a process has mapped.
type mapping struct {
	span
	path string
}

// dataMappings returns the shared mappings of data files within the memory that the first two arguments of a
// call specify.
func (s *supervisor) dataMappings(c *call) (all []mapping, err error) {
	memoryPage := uint64(os.Getpagesize())
	from := c.args[0]
	to := from + (c.args[1]+memoryPage-1)/memoryPage*memoryPage
	text, err := os.ReadFile(sandbox.ProcPath(int(c.tid), "maps"))
	for line := range strings.SplitSeq(string(text), "\n") {
		if !strings.Contains(line, "s ") { // parsing all lines would be slow
			continue
		}
		var start, end, offset, ino uint64
		var mode, device string
		_, err := fmt.Sscanf(line, "%x-%x %s %x %s %d", &start, &end, &mode, &offset, &device, &ino)
		if err != nil || !strings.HasSuffix(mode, "s") || max(start, from) >= min(end, to) {
			continue
		}
		_, path, _ := strings.Cut(line, "/")
		if id, ok := s.d.mappedFile("/"+path, ino); ok {
			part := span{id: id, at: int64(offset + max(start, from) - start)}
			part.end = int64(offset + min(end, to) - start)
			all = append(all, mapping{span: part, path: "/" + path})
		}
	}
	return all, err
}

// mappedFile identifies the file of a line of /proc/PID/maps, and reports whether it is a data file. Some file
// systems report another device there than in stat.
func (d *Disk) mappedFile(path string, ino uint64) (id inode, ok bool) {
	var st unix.Stat_t
	if d.containsPath(path) && unix.Stat(path, &st) == nil {
		return inodeOf(&st), true
	}
	for id := range d.undo.files { // the name by which it was mapped may be gone
		if id.ino == ino {
			return id, true
		}
	}
	return inode{ino: ino}, d.containsPath(path)
}
