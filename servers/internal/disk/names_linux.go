//go:build amd64 || arm64

package disk

import (
	"cmp"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// handleDirChange handles calls that change directory entries. It executes them itself so that they
// can be undone.
func (s *supervisor) handleDirChange(c *call) verdict {
	d := s.d
	a := c.args
	paths := s.changedPaths(c)
	if len(paths) == 2 {
		d.reportNewName(paths[0], paths[1], c.nr == unix.SYS_LINKAT)
	}
	movesDataDir := c.nr != unix.SYS_MKDIRAT && slices.ContainsFunc(paths, d.enclosesDataDir)
	if !movesDataDir && !slices.ContainsFunc(paths, d.containsPath) {
		return passThrough
	}
	if d.poweredOff {
		return verdict{kind: actionHang}
	}
	last := paths[len(paths)-1]
	switch {
	case last == "":
		return passThrough // the kernel will reject it
	case !d.containsPath(last):
		// Files leave the data directory, and their later changes are not intercepted.
		d.undo.markAllDurable()
		for n := range s.fds.copies { // statDataFile takes a copy as proof of a data file
			s.fds.drop(n)
		}
		return passThrough
	case !d.containsPath(paths[0]):
		// A file enters the data directory, so earlier steps can no longer be undone.
		d.undo.commitJournal()
		return passThrough
	}

	switch c.nr {
	case unix.SYS_RENAMEAT:
		return d.rename(paths[0], paths[1], 0)
	case unix.SYS_RENAMEAT2:
		return d.rename(paths[0], paths[1], uint(a[4]))
	case unix.SYS_UNLINKAT:
		return d.remove(paths[0], int(a[2]))
	case unix.SYS_MKDIRAT:
		return emulated(d.mkdir(paths[0], uint32(a[2]), c.tid))
	case unix.SYS_LINKAT:
		if err := unix.Linkat(unix.AT_FDCWD, paths[0], unix.AT_FDCWD, paths[1], int(a[4])); err != nil {
			return emulated(err)
		}
		d.undo.recordCreation(paths[1])
		return emulated(nil)
	case unix.SYS_SYMLINKAT:
		target, ok := readPath(c.tid, a[0])
		if !ok {
			return passThrough
		}
		if err := unix.Symlink(target, paths[0]); err != nil {
			return emulated(err)
		}
		d.undo.recordCreation(paths[0])
		return emulated(nil)
	default: // SYS_TRUNCATE
		return emulated(d.truncate(paths[0], int64(a[1])))
	}
}

// changedPaths returns the one or two paths of a directory change; see resolvePath.
func (s *supervisor) changedPaths(c *call) []string {
	a := c.args
	resolve := func(dir, name uint64, follow bool) string {
		return resolvePath(c.tid, dir, s.pathArgument(c, name), follow)
	}
	switch c.nr {
	case unix.SYS_RENAMEAT, unix.SYS_RENAMEAT2, unix.SYS_LINKAT:
		follow := c.nr == unix.SYS_LINKAT && a[4]&unix.AT_SYMLINK_FOLLOW != 0
		return []string{resolve(a[0], a[1], follow), resolve(a[2], a[3], false /* follow */)}
	case unix.SYS_SYMLINKAT:
		return []string{resolve(a[1], a[2], false /* follow */)}
	case unix.SYS_TRUNCATE:
		return []string{resolve(currentDir, a[0], true /* follow */)}
	default: // SYS_UNLINKAT and SYS_MKDIRAT
		return []string{resolve(a[0], a[1], false /* follow */)}
	}
}

// remove performs a removal. If that triggers the trap, the call never returns.
func (d *Disk) remove(path string, flags int) verdict {
	if exists := unix.Lstat(path, new(unix.Stat_t)) == nil; exists {
		if err := d.injectError(trapRemoval, path); err != nil {
			return emulated(err)
		}
		if d.fireTrap(beforeCall, trapRemoval, path) {
			return verdict{kind: actionHang}
		}
	}
	return emulated(d.undo.remove(path, flags))
}

// rename performs a rename. If that triggers the trap, the call never returns.
func (d *Disk) rename(from, to string, flags uint) verdict {
	if err := d.injectError(trapRename, to); err != nil {
		return emulated(err)
	}
	if d.fireTrap(beforeCall, trapRename, to) {
		return verdict{kind: actionHang}
	}
	err := d.undo.rename(from, to, flags)
	if err != nil {
		return emulated(err)
	}
	if d.fireTrap(afterCall, trapRename, to) {
		return verdict{kind: actionHang}
	}
	return emulated(nil)
}

// mkdir is mkdir(2), with the owner and mode derived from thread tid.
func (d *Disk) mkdir(path string, mode, tid uint32) error {
	if err := unix.Mkdir(path, mode); err != nil {
		return err
	}
	setOwnerAndMode(path, mode, tid)
	d.undo.recordCreation(path)
	return nil
}

// setOwnerAndMode gives a new file the owner and permissions that it would have if thread tid had
// created it. Errors are ignored, because some file systems support neither.
func setOwnerAndMode(path string, mode, tid uint32) {
	var st unix.Stat_t
	uid, gid, umask, err := threadOwner(tid)
	if err != nil || unix.Stat(path, &st) != nil {
		return
	}
	if int(st.Gid) != os.Getegid() {
		gid = int(st.Gid) // inherited from a setgid directory
	}
	if uid != int(st.Uid) || gid != int(st.Gid) {
		_ = unix.Chown(path, uid, gid)
	}
	special := st.Mode & (unix.S_ISUID | unix.S_ISGID | unix.S_ISVTX)
	_ = unix.Chmod(path, special|mode&^umask&0o777)
}

// truncate is truncate(2), and saves the content that it discards.
func (d *Disk) truncate(path string, size int64) error {
	var st unix.Stat_t
	valid := size >= 0 && unix.Stat(path, &st) == nil && isRegular(&st) && unix.Access(path, unix.W_OK) == nil
	if valid && st.Size != size {
		if done := d.resize(&st, path, size); done {
			return nil
		}
	}
	return unix.Truncate(path, size)
}

// record records the steps that undo one directory change. If any is empty, it makes the change
// durable instead.
func (u *undoLog) record(steps ...undoStep) {
	u.steps = append(u.steps, steps...)
	irreversible := slices.ContainsFunc(steps, func(s undoStep) bool { return s.revert == nil })
	if irreversible || u.suspended || len(u.steps) > stepsMax {
		u.commitJournal()
	}
}

// recordCreation records that path has been created.
func (u *undoLog) recordCreation(path string) {
	u.record(undoStep{path: path, revert: func() error { return os.RemoveAll(path) }})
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
	s.path = path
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

	back := undoStep{
		path:   to,
		revert: func() error { return unix.Renameat2(unix.AT_FDCWD, to, unix.AT_FDCWD, from, flags) },
	}
	if !replaces {
		u.record(back)
		return nil
	}
	// ext4 writes the content of a file that replaces another before it commits the rename.
	if f := u.files[inodeOf(&moved)]; f != nil {
		f.ordered = true
	}
	replaced.path = to
	u.record(replaced, back)
	return nil
}

// restoreStep returns the step that restores path after its removal. If that is impossible, as for
// a socket, the step cannot be reverted, and the caller must make the removal durable immediately.
func (u *undoLog) restoreStep(path string) (undoStep, error) {
	var st unix.Stat_t
	if err := unix.Lstat(path, &st); err != nil {
		return undoStep{}, err
	}
	s := undoStep{removedInode: inodeOf(&st)}
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFREG:
		if f, err := os.Open(path); err == nil { // otherwise it is unreadable
			s.removedFile = f
			s.revert = func() error { return u.restoreFile(path, f, &st) }
		}
	case unix.S_IFDIR:
		s.revert = func() error { return restoreDir(path, &st) }
	case unix.S_IFLNK:
		target, err := os.Readlink(path)
		if err != nil {
			return undoStep{}, err
		}
		s.revert = func() error { return os.Symlink(target, path) }
	}
	return s, nil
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

// restoreFile gives a file a removed name again. Linux cannot link a file that has no name left, so
// such a file is copied, and its other removed names become links to the copy.
func (u *undoLog) restoreFile(path string, from *os.File, st *unix.Stat_t) error {
	from = cmp.Or(u.copies[inodeOf(st)], from)
	if unix.Linkat(unix.AT_FDCWD, ownFDFile(int(from.Fd())), unix.AT_FDCWD, path, unix.AT_SYMLINK_FOLLOW) == nil {
		return nil
	}
	info, err := from.Stat() // the size may have been reverted
	if err != nil {
		return err
	}
	to, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if older := u.copies[inodeOf(st)]; older != nil {
		defer older.Close()
	}
	u.copies[inodeOf(st)] = to
	if err := copySparse(to, from, info.Size()); err != nil {
		return err
	}
	if int(st.Uid) != os.Geteuid() {
		if err := to.Chown(int(st.Uid), int(st.Gid)); err != nil {
			return err
		}
	}
	return to.Chmod(os.FileMode(st.Mode & 0o777))
}
