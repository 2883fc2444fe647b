//go:build amd64 || arm64

package disk

import (
	"os"

	"golang.org/x/sys/unix"

	"ordeal/simproc"
)

// The kernel executes the calls for files outside the disk, which are only reported. The functions in this
// file require d.mu, except for ReportOutside.

// ReportOutside sets the function that receives the accesses to files outside the disk. It must not call
// the disk.
func (d *Disk) ReportOutside(report func(simproc.FileAccess)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.reportOutside = report
}

// reportOpen reports an access to a path, unless it is known not to be a regular file. It reports
// whether the file exists.
func (d *Disk) reportOpen(path string, flags int) (exists bool) {
	var st unix.Stat_t
	exists = unix.Lstat(path, &st) == nil
	if path == "" || (exists && !isRegular(&st)) {
		return false
	}
	d.reportOutside(simproc.FileAccess{Path: path, Flags: flags, Size: st.Size})
	return exists
}

// handleOpenOutside handles the opening of name, whose resolved path is outside the disk.
//
// Only its reads distinguish a journal from a log if both are opened with O_RDWR and O_APPEND. Such a file
// gets an intercepted descriptor, if it exists and the supervisor has the permissions of the caller.
func (s *supervisor) handleOpenOutside(c *call, name, path string, flags int) verdict {
	const appends = unix.O_RDWR | unix.O_APPEND
	if !s.d.reportOpen(path, flags) || flags&(appends|unix.O_TRUNC|unix.O_EXCL) != appends {
		return passThrough
	}
	if uid, _, _, err := threadOwner(c.tid); err != nil || uid != os.Geteuid() {
		return passThrough
	}
	fd, err := unix.Open(threadPath(c.tid, dirFile(c.tid, c.args[0]), name), flags&^unix.O_CREAT|unix.O_CLOEXEC, 0)
	if err != nil {
		return passThrough
	}
	defer unix.Close(fd)
	if _, ok := s.installFD(c, fd, flags&unix.O_CLOEXEC != 0); ok {
		return verdict{kind: actionResponded}
	}
	return passThrough
}

// reportNewName reports a rename or a link, unless both of its paths are on the disk.
func (d *Disk) reportNewName(from, to string, links bool) {
	if to == "" || unix.Lstat(from, new(unix.Stat_t)) != nil {
		return // the kernel will reject it, or the file has no name yet
	}
	fromDisk := d.containsPath(from) || d.enclosesDataDir(from)
	toDisk := d.containsPath(to) || d.enclosesDataDir(to)
	d.hasLinkOutside = d.hasLinkOutside || (links && fromDisk != toDisk)
	if !toDisk {
		d.reportOutside(simproc.FileAccess{Path: to, Flags: unix.O_WRONLY, Crosses: links && fromDisk})
	} else if !fromDisk {
		d.reportOutside(simproc.FileAccess{Path: from, Crosses: true})
	}
}

// spareFilesOutside makes the content of the files durable that have left the disk, or may have a name
// outside it. The processes must have exited.
func (d *Disk) spareFilesOutside() {
	for id, f := range d.undo.files {
		if d.hasLinkOutside || !d.containsPath(f.name()) {
			d.undo.drop(id, f)
		}
	}
}
