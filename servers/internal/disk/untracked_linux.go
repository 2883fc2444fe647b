//go:build amd64 || arm64

package disk

import (
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"ordeal/internal/sandbox"
)

// If the undo log cannot follow a call, it stops tracking all that the call may affect, until the
// processes have exited. The functions in this file require d.mu.

// notesMax bounds the warnings about individual files.
const notesMax = 20

// addNote adds a warning for Notes, unless it is a duplicate.
func (d *Disk) addNote(text string) {
	if !slices.Contains(d.notes, text) {
		d.notes = append(d.notes, text)
	}
}

// untrackFile makes the past and future content of a file durable. reason follows the file's path
// in the note.
func (d *Disk) untrackFile(id inode, path, reason string) {
	if d.undo.untracked[id] || d.undo.suspended {
		return
	}
	d.undo.untrack(id)
	if len(d.notes) >= notesMax {
		d.addNote("a power loss cannot undo writes to further files, which are not listed")
	} else if path != "" {
		d.addNote(d.relative(path) + " " + reason + "; a power loss cannot undo writes to this file, only its creation")
	}
}

// untrackAll makes all past and future changes durable. reason starts the note.
func (d *Disk) untrackAll(reason string) {
	for id := range d.undo.files {
		d.undo.untrack(id)
	}
	d.undo.commitJournal()
	d.undo.suspended = true
	d.addNote(reason + "; a power loss cannot undo any of the node's writes")
}

// resumeTracking tracks all files again. The processes must have exited, which has destroyed their
// descriptors and mappings.
func (d *Disk) resumeTracking() {
	for tid := range d.durableWrites {
		d.endDurableWrite(tid)
	}
	d.undo.releaseImages()
	d.undo.suspended = false
	clear(d.undo.untracked)
}

// followDescriptor records that a process has a descriptor of a data file that the filter does not
// intercept. link is the /proc path of any descriptor of the file, and flags are the open flags.
func (s *supervisor) followDescriptor(link string, flags int, reason string) {
	var st unix.Stat_t
	if unix.Stat(link, &st) != nil {
		return
	}
	s.fds.dropFile(inodeOf(&st)) // locks are not intercepted either
	switch {
	case !isWritable(flags):
	case flags&unix.O_DSYNC != 0: // each write also commits the journal
		s.d.untrackAll("a file with synchronous writes " + reason)
	default:
		s.d.keepImage(&st, link)
	}
}

// followCallerFD is followDescriptor for a descriptor of the calling thread, or its duplicate.
func (s *supervisor) followCallerFD(c *call, fd uint32) {
	_, flags, err := fdPosition(c.tid, fd)
	if err != nil {
		s.checkAccess(c)
		return
	}
	s.followDescriptor(fdFile(c.tid, fd), flags, "has a descriptor that is not intercepted")
}

// checkAccess is called after a failure to inspect a call. It stops all tracking unless the cause
// is an invalid argument or the exit of the thread. For example, a process that has cleared
// PR_SET_DUMPABLE can be inspected only with privileges.
func (s *supervisor) checkAccess(c *call) {
	memory, err := os.Open(sandbox.ProcPath(int(c.tid), "mem"))
	if err == nil {
		memory.Close()
	} else if s.l.isPending(c) {
		s.d.untrackAll("the system calls of a process cannot be inspected")
	}
}

// isWritable reports whether open flags permit writes.
func isWritable(flags int) bool { return flags&unix.O_ACCMODE != unix.O_RDONLY }
