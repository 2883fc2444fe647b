//go:build amd64 || arm64

package disk

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// handleDirChange handles calls that change directory entries. It executes them itself so that they
// can be undone.
func (s *supervisor) handleDirChange(c *call) verdict {
	d := s.d
	a := c.args
	var paths []string
	inside := 0 // the number of paths that are in the data directory
	add := func(dir, name uint64) {
		p, ok := d.resolvePath(c.tid, dir, name)
		paths = append(paths, p)
		if ok {
			inside++
		}
	}
	switch c.nr {
	case unix.SYS_RENAMEAT, unix.SYS_RENAMEAT2, unix.SYS_LINKAT:
		add(a[0], a[1])
		add(a[2], a[3])
	case unix.SYS_UNLINKAT, unix.SYS_MKDIRAT:
		add(a[0], a[1])
	case unix.SYS_SYMLINKAT:
		add(a[1], a[2])
	case unix.SYS_TRUNCATE:
		add(currentDir, a[0])
	}
	if inside == 0 {
		return passThrough
	}
	if d.poweredOff {
		return verdict{kind: actionHang}
	}
	if inside < len(paths) {
		// The file moves into or out of the data directory, so earlier steps can no longer be
		// undone.
		d.undo.commitJournal()
		return passThrough
	}

	switch c.nr {
	case unix.SYS_RENAMEAT:
		return d.rename(paths[0], paths[1], 0)
	case unix.SYS_RENAMEAT2:
		return d.rename(paths[0], paths[1], uint(a[4]))
	case unix.SYS_UNLINKAT:
		return emulated(d.undo.remove(paths[0], int(a[2])))
	case unix.SYS_MKDIRAT:
		return emulated(d.mkdir(paths[0], uint32(a[2]), c.tid))
	case unix.SYS_LINKAT:
		err := unix.Linkat(unix.AT_FDCWD, paths[0], unix.AT_FDCWD, paths[1], int(a[4]))
		return emulated(d.undo.create(paths[1], err))
	case unix.SYS_SYMLINKAT:
		target, ok := readPath(c.tid, a[0])
		if !ok {
			return passThrough
		}
		err := unix.Symlink(target, paths[0])
		return emulated(d.undo.create(paths[0], err))
	default: // SYS_TRUNCATE
		return emulated(d.truncate(paths[0], int64(a[1])))
	}
}

// rename performs a rename. If that triggers the trap, the call never returns.
func (d *Disk) rename(from, to string, flags uint) verdict {
	err := d.undo.rename(from, to, flags)
	if err != nil {
		return emulated(err)
	}
	if fired := d.fireTrap(true /* rename */, to); fired {
		return verdict{kind: actionHang}
	}
	return emulated(nil)
}

// open is open(2), with the owner and mode of a new file derived from thread tid.
//
// Creation and truncation are separate steps, because the undo log must know whether each has
// occurred.
func (d *Disk) open(path string, flags int, mode, tid uint32) (fd int, err error) {
	const special = unix.O_CREAT | unix.O_EXCL | unix.O_TRUNC
	const attemptsMax = 3 // the file may be created and removed concurrently
	for range attemptsMax {
		// First try to open an existing file, without modifying it.
		fd, err = unix.Open(path, flags&^special|unix.O_CLOEXEC, 0)
		switch {
		case err == nil && flags&unix.O_CREAT != 0 && flags&unix.O_EXCL != 0:
			unix.Close(fd)
			return 0, unix.EEXIST
		case err == nil && flags&unix.O_TRUNC != 0:
			if err = d.truncate(path, 0); err != nil {
				unix.Close(fd)
			}
			return fd, err
		case err != unix.ENOENT || flags&unix.O_CREAT == 0:
			return fd, err
		}

		// With O_EXCL, success proves that this call has created the file.
		fd, err = unix.Open(path, flags&^unix.O_TRUNC|unix.O_EXCL|unix.O_CLOEXEC, 0o600)
		if err == nil {
			if err = setOwnerAndMode(path, mode, tid); err != nil {
				unix.Close(fd)
			}
			return fd, d.undo.create(path, err)
		}
		if err != unix.EEXIST {
			return 0, err
		}
	}
	return 0, err
}

// mkdir is mkdir(2), with the owner and mode derived from thread tid.
func (d *Disk) mkdir(path string, mode, tid uint32) error {
	if err := unix.Mkdir(path, 0o700); err != nil {
		return err
	}
	err := setOwnerAndMode(path, mode, tid)
	return d.undo.create(path, err)
}

// setOwnerAndMode gives a new file the owner and mode that it would have if thread tid had created
// it.
func setOwnerAndMode(path string, mode, tid uint32) error {
	uid, gid, umask, err := threadOwner(tid)
	if err == nil && uid != os.Geteuid() {
		err = unix.Chown(path, uid, gid)
	}
	if err != nil {
		return err
	}
	return unix.Chmod(path, mode&^umask&0o7777)
}

// truncate is truncate(2), and saves the content that it discards.
func (d *Disk) truncate(path string, size int64) error {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil || st.Size == size {
		return err
	}
	f, err := d.undo.track(&st, path)
	if err != nil {
		return err
	}
	if f == nil {
		return unix.Truncate(path, size)
	}
	return d.undo.resize(f, size)
}

// record records how to undo a directory change. An empty step makes the change durable instead.
func (u *undoLog) record(s undoStep) {
	if len(u.steps) >= stepsMax || s.revert == nil {
		u.commitJournal()
	}
	if s.revert != nil {
		u.steps = append(u.steps, s)
	}
}

// create records the creation of path, unless err is not nil.
func (u *undoLog) create(path string, err error) error {
	if err == nil {
		u.record(undoStep{revert: func() error { return os.RemoveAll(path) }})
	}
	return err
}

// remove removes a file or a directory, and records how to restore it. flags is that of unlinkat.
func (u *undoLog) remove(path string, flags int) error {
	s, err := u.restoreStep(path)
	if err != nil {
		return err
	}
	if err := unix.Unlinkat(unix.AT_FDCWD, path, flags); err != nil {
		s.close()
		return err
	}
	u.record(s)
	return nil
}

// rename renames a file, and records how to move it back and how to restore the file that it
// replaces. flags is that of renameat2.
func (u *undoLog) rename(from, to string, flags uint) error {
	var moved unix.Stat_t
	if err := unix.Lstat(from, &moved); err != nil {
		return err
	}
	var replaced undoStep
	replaces := flags&unix.RENAME_EXCHANGE == 0
	if replaces {
		var err error
		replaced, err = u.restoreStep(to)
		if err != nil && err != unix.ENOENT {
			return err
		}
		replaces = err == nil
	}

	err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, flags)
	if err != nil || replaced.removedInode == inodeOf(&moved) {
		// Nothing has changed: a rename between two links to one file is a no-op.
		replaced.close()
		return err
	}

	if replaces {
		// ext4 writes the content of a file that replaces another before it commits the rename.
		if f := u.files[inodeOf(&moved)]; f != nil {
			f.ordered = true
		}
		u.record(replaced)
		if replaced.revert == nil {
			return nil // record has made the rename durable
		}
	}
	u.record(undoStep{revert: func() error { return unix.Renameat2(unix.AT_FDCWD, to, unix.AT_FDCWD, from, flags) }})
	return nil
}

// restoreStep returns the step that restores path after its removal. If that is impossible, the
// step is empty, and the caller must make the removal durable immediately.
func (u *undoLog) restoreStep(path string) (undoStep, error) {
	var st unix.Stat_t
	if err := unix.Lstat(path, &st); err != nil {
		return undoStep{}, err
	}
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFREG:
		f, err := os.Open(path)
		if err != nil {
			return undoStep{}, nil // unreadable
		}
		return undoStep{
			revert:       func() error { return restoreFile(path, f, &st) },
			removedFile:  f,
			removedInode: inodeOf(&st),
		}, nil
	case unix.S_IFDIR:
		return undoStep{revert: func() error { return restoreDir(path, &st) }}, nil
	case unix.S_IFLNK:
		target, err := os.Readlink(path)
		return undoStep{revert: func() error { return os.Symlink(target, path) }}, err
	default: // sockets and pipes need not be restored
		return undoStep{revert: func() error { return nil }}, nil
	}
}

// restoreDir recreates an empty directory with the owner and the mode in st. The mode is set
// separately, because mkdir would apply the umask of this process to it.
func restoreDir(path string, st *unix.Stat_t) error {
	if err := unix.Mkdir(path, 0o700); err != nil {
		return err
	}
	if int(st.Uid) != os.Geteuid() {
		if err := unix.Chown(path, int(st.Uid), int(st.Gid)); err != nil {
			return err
		}
	}
	return unix.Chmod(path, st.Mode&0o7777)
}

// restoreFile recreates a file by copying the unlinked original, because Linux cannot relink it.
func restoreFile(path string, from *os.File, st *unix.Stat_t) error {
	to, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer to.Close()
	if _, err := io.Copy(to, from); err != nil {
		return err
	}
	if int(st.Uid) != os.Geteuid() {
		if err := to.Chown(int(st.Uid), int(st.Gid)); err != nil {
			return err
		}
	}
	return to.Chmod(os.FileMode(st.Mode & 0o777))
}
