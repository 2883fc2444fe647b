package syscall

import "unsafe"

// Directory changes follow ext4, which journals them in order, so a power loss undoes a suffix of
// them. Syncing a directory, or a file with a new name or size, commits all earlier changes. So
// does the periodic journal commit.

// The kinds of directory changes.
const (
	simCreation = iota
	simRemoval
	simRenaming
	simExchange
)

// simNameChange is a directory change that the journal has not committed. The real directory
// already shows it.
type simNameChange struct {
	// at is the time of the change.
	at   int64
	kind int
	// path is the name that was created, removed or renamed, as simResolve returns it.
	path string
	new  string // target of a rename
	// old is the entry that the change has removed or replaced.
	old simEntry
	// replaced is set if a rename put a tracked file in place of another entry. ext4 then writes
	// the file's data before it commits the rename (auto_da_alloc).
	replaced *simFile
	upto     int // changes of replaced that are written before the rename
}

var (
	// simNames holds the uncommitted changes, oldest first. Changes are numbered from the start of
	// the process, so simNamesGone+len(simNames) is the number of all changes so far.
	simNames     []simNameChange
	simNamesGone int // number of committed changes
)

const (
	// simNamesWritten is ext4's journal commit interval.
	simNamesWritten = 5e9
	// simNamesMax bounds the number of descriptors kept for removed files.
	simNamesMax = 200
)

// simRecordName adds a change to the journal. If the change cannot be undone, it commits the
// journal instead, as the kernel may at any time. The caller must have called simHold.
func simRecordName(c simNameChange) {
	c.at = simNow()
	if c.old.fd >= 0 {
		simRemoved(c.old.fd)
	}
	simNames = append(simNames, c)
	hasPaths := c.path != "" && (c.new != "" || c.kind == simCreation || c.kind == simRemoval)
	if !hasPaths || !c.old.canRestore() {
		simCommit(simNamesGone + len(simNames))
		return
	}

	// Commit the changes that are older than the commit interval, or too many.
	old := 0
	for old < len(simNames) && (simNames[old].at < c.at-simNamesWritten || len(simNames)-old > simNamesMax) {
		old++
	}
	simWriteNames(old)
}

// simRecordCreation records the creation of a name, unless err is set or the name is outside the disk.
// It returns err.
func simRecordCreation(dir int, name *byte, err Errno) Errno {
	simHold(true)
	defer simHold(false)
	if path := simResolve(dir, name); err == 0 && !simIsOutside(path) {
		simRecordName(simNameChange{kind: simCreation, path: path, old: simNoEntry})
	}
	return err
}

// simMakeName implements mkdirat and mknodat, which trap distinguishes.
func simMakeName(trap uintptr, dir int, name *byte, mode, device uintptr) Errno {
	simBeforeNameChange(dir, name)
	_, _, err := simKernel(trap, uintptr(dir), uintptr(unsafe.Pointer(name)), mode, device, 0, 0)
	return simRecordCreation(dir, name, err)
}

// simLink implements linkat.
func simLink(oldDir int, old *byte, dir int, name *byte, flags uintptr) Errno {
	simBeforeNameChange(dir, name)
	_, _, err := simKernel(SYS_LINKAT, uintptr(oldDir), uintptr(unsafe.Pointer(old)),
		uintptr(dir), uintptr(unsafe.Pointer(name)), flags, 0)
	simHold(true)
	defer simHold(false)
	from, to := simResolve(oldDir, old), simResolve(dir, name)
	if flags != 0 && !simLeadsOutside(oldDir, old) { // the kernel follows old, which may be in /proc
		from = simDataDir
	}
	if err == 0 && (simIsOutside(from) || simIsOutside(to)) {
		simNoteNewName(from, to, simAccessLinks)
		return 0
	}
	return simRecordCreation(dir, name, err)
}

// simSymlink implements symlinkat.
func simSymlink(target *byte, dir int, name *byte) Errno {
	simBeforeNameChange(dir, name)
	_, _, err := simKernel(SYS_SYMLINKAT, uintptr(unsafe.Pointer(target)), uintptr(dir),
		uintptr(unsafe.Pointer(name)), 0, 0, 0)
	return simRecordCreation(dir, name, err)
}

// simUnlink implements unlinkat.
func simUnlink(dir int, name *byte, flags uintptr) Errno {
	simBeforeNameChange(dir, name)
	simBeforeFileChange()
	simHold(true)
	defer simHold(false)
	c := simNameChange{kind: simRemoval, path: simResolve(dir, name)}
	if simIsOutside(c.path) {
		_, _, err := simKernel(SYS_UNLINKAT, uintptr(dir), uintptr(unsafe.Pointer(name)), flags, 0, 0, 0)
		return err
	}
	c.old = simKeepEntry(c.path)
	if c.old.mode != 0 {
		if err := simFail(simOpRemove, c.path); err != 0 {
			c.old.release()
			return err
		}
		defer simAfter(simBefore(simOpRemove, c.path))
	}
	_, _, err := simKernel(SYS_UNLINKAT, uintptr(dir), uintptr(unsafe.Pointer(name)), flags, 0, 0, 0)
	if err != 0 {
		c.old.release()
		return err
	}
	simRecordName(c)
	return 0
}

// simRenameExchange is the flag RENAME_EXCHANGE.
const simRenameExchange = 2

// simRename implements renameat2.
func simRename(dir int, name *byte, newDir int, newName *byte, flags uintptr) Errno {
	simBeforeNameChange(dir, name)
	simBeforeFileChange()
	simHold(true)
	defer simHold(false)
	c := simNameChange{kind: simExchange, old: simNoEntry}
	c.path = simResolve(dir, name)
	c.new = simResolve(newDir, newName)
	if simIsOutside(c.path) || simIsOutside(c.new) {
		_, _, err := simKernel(simRenameat2, uintptr(dir), uintptr(unsafe.Pointer(name)),
			uintptr(newDir), uintptr(unsafe.Pointer(newName)), flags, 0)
		if err == 0 {
			simNoteNewName(c.path, c.new, simAccessMovesIn)
		}
		return err
	}
	if err := simFail(simOpRename, c.new); err != 0 {
		return err
	}
	defer simAfter(simBefore(simOpRename, c.new))
	if flags&simRenameExchange == 0 {
		c.kind = simRenaming
		c.old = simKeepEntry(c.new)
	}
	st := simLstat(c.path)
	moved := [2]uint64{st.Dev, st.Ino}

	_, _, err := simKernel(simRenameat2, uintptr(dir), uintptr(unsafe.Pointer(name)),
		uintptr(newDir), uintptr(unsafe.Pointer(newName)), flags, 0)
	// A rename between two links to one file changes nothing.
	if err != 0 || (c.old.mode != 0 && c.old.key == moved) {
		c.old.release()
		return err
	}
	if f := *simKnown(moved); f != nil && c.old.mode != 0 {
		f.collectStores()
		c.replaced = f
		c.upto = f.synced + len(f.changes)
	}
	simRecordName(c)
	return 0
}

// simWriteNames marks the first n directory changes as durable.
func simWriteNames(n int) {
	if n <= 0 {
		return
	}
	for i := range simNames[:n] {
		simNames[i].written()
	}
	simNamesGone += n
	left := copy(simNames, simNames[n:])
	clear(simNames[left:])
	simNames = simNames[:left]
}

// written releases what was kept to undo c. If c replaced a file, the writes that preceded the
// rename are written first.
func (c *simNameChange) written() {
	if c.replaced != nil {
		c.replaced.writeOrdered(min(c.upto-c.replaced.synced, len(c.replaced.changes)))
	}
	c.old.release()
}

// simLoseNames selects all directory changes to be lost, or else a random suffix. It returns their
// number and the time of the last journal commit.
func simLoseNames(all bool) (lost int, journal int64) {
	journal = simNow() - simNamesWritten
	for len(simNames) > 0 && simNames[0].at < simNow()-simNamesWritten {
		simWriteNames(1)
	}
	lost = len(simNames)
	if !all {
		lost = simUpTo(simDraw(), lost)
	}
	if kept := len(simNames) - lost; kept > 0 {
		journal = simNames[kept-1].at
		simWriteNames(kept)
	}
	return lost, journal
}

// undo reverts a directory change. File contents and all later changes must already have been
// reverted. It panics if that fails, for example because C code has changed the directory.
func (c *simNameChange) undo() {
	var err Errno
	switch c.kind {
	case simCreation:
		if _, err = simPathCall(simLegacyUnlink, c.path, 0, 0); err == EISDIR {
			_, err = simPathCall(simLegacyRmdir, c.path, 0, 0)
		}
		if err == ENOENT { // another process has removed it
			err = 0
		}
	case simRemoval:
		err = c.old.restore(c.path)
	case simRenaming:
		if err = c.renameBack(0); err == 0 {
			err = c.old.restore(c.new)
		}
	case simExchange:
		err = c.renameBack(simRenameExchange)
	}
	simMust("revert a change of "+c.path, err)
}

// renameBack renames the target of a rename to its source.
func (c *simNameChange) renameBack(flags uintptr) Errno {
	cwd := simCurrentDir
	from, to := simCString(c.new), simCString(c.path)
	_, _, err := simKernel(simRenameat2, uintptr(cwd), uintptr(unsafe.Pointer(from)),
		uintptr(cwd), uintptr(unsafe.Pointer(to)), flags, 0)
	return err
}
