package syscall

import "unsafe"

// The simulated disk holds the node's data directory and its temporary directory. Calls for any other
// file go straight to the real kernel, and are reported to the scheduler; see simproc.FileAccess.
//
// Such a file may be missing in one run and exist in its replay. The reports are therefore not part of
// the trace, and the allocations do not depend on the file's state.

var (
	// simDataDir and simTempDir are the directories on the disk, as simResolve returns them.
	simDataDir, simTempDir string
	// simHasLinkOutside is set once a file on the disk may have another name outside.
	simHasLinkOutside bool
)

// These values must match those in package simproc.
const (
	simTempSuffix    = ".tmp"
	simTimerAccess   = 7
	simAccessMovesIn = -1
	simAccessLinks   = -2
)

// simLoadDisk sets the variables above from the environment.
func simLoadDisk() {
	dir, _ := Getenv("SIM_DATA_DIR")
	simDataDir = simResolve(simCurrentDir, simCString(dir))
	simTempDir = simDataDir + simTempSuffix
	linked, _ := Getenv("SIM_LINK_OUTSIDE")
	simHasLinkOutside = linked == "true"
}

// simIsOutside reports whether a resolved path is outside the disk, which "" is not. A standalone
// process never loses power, and all of its files are on the disk.
func simIsOutside(path string) bool {
	return !simStandalone && path != "" && !simIsWithin(path, simDataDir) && !simIsWithin(path, simTempDir)
}

// simIsOpenOutside is simIsOutside for a descriptor.
func simIsOpenOutside(fd int) bool {
	simHold(true)
	defer simHold(false)
	return simIsOutside(simPathOf(fd))
}

// simLeadsOutside reports whether the opening of a name would reach or create a file outside the disk.
func simLeadsOutside(dir int, name *byte) bool {
	simHold(true)
	defer simHold(false)
	var st Stat_t
	simKernel(simFstatat, uintptr(dir), uintptr(unsafe.Pointer(name)), uintptr(unsafe.Pointer(&st)),
		_AT_SYMLINK_NOFOLLOW, 0, 0)
	if st.Mode&S_IFMT != S_IFLNK {
		return simIsOutside(simResolve(dir, name))
	}
	fd, _, err := simKernel(SYS_OPENAT, uintptr(dir), uintptr(unsafe.Pointer(name)), simOnlyPath, 0, 0, 0)
	if err == 0 {
		defer simKernel(SYS_CLOSE, fd, 0, 0, 0, 0, 0)
		return simIsOpenOutside(int(fd))
	}
	if err != ENOENT {
		return false // the opening fails too
	}
	// The link dangles, so the opening would create its target.
	link := simResolve(dir, name)
	target := simReadLink(link)
	if target[0] != '/' {
		target = link[:simBaseStart(link)] + target
	}
	return simLeadsOutside(simCurrentDir, simCString(target))
}

// simNoteUntracked is called for a new descriptor of a file that is read-only or outside the disk.
func simNoteUntracked(fd, flags int) {
	simHold(true)
	defer simHold(false)
	if flags&(O_WRONLY|O_RDWR) != 0 {
		simGrowDescriptors(fd)
		simDescriptors[fd] = simDescriptor{flags: flags, isOutside: true}
	}
	simReportOpenFile(fd, flags)
}

// simReportAccess reports an access to the scheduler, within the turn.
func simReportAccess(path string, flags int, size int64) {
	const words = 16
	var b [simReportHeader + words + simPathMax]byte
	n := words + copy(b[simReportHeader+words:], path)
	simPut64(b[:], simTimerAccess)
	simPut64(b[8:], uint64(n))
	simPut64(b[simReportHeader:], uint64(flags))
	simPut64(b[simReportHeader+8:], uint64(size))
	simWriteReport(b[:simReportHeader+n])
}

// simReportOpenFile reports an access through a descriptor of a regular file. It leaves the decision
// whether the file is outside to the scheduler, because its real path must not reach the heap.
func simReportOpenFile(fd, flags int) {
	simHold(true)
	defer simHold(false)
	var st Stat_t
	var path [simPathMax]byte
	simKernel(SYS_FSTAT, uintptr(fd), uintptr(unsafe.Pointer(&st)), 0, 0, 0, 0)
	if st.Mode&S_IFMT == S_IFREG && !simStandalone {
		simReportAccess(unsafe.String(&path[0], simReadLinkTo(&path, simDescriptorPath(fd))), flags, st.Size)
	}
}

// simNoteNewName is called after a rename or a link of which at least one side is outside the disk.
// crossing is the access to report if only one is. The caller must have called simHold.
func simNoteNewName(old, new string, crossing int) {
	if simIsOutside(old) != simIsOutside(new) {
		simHasLinkOutside = simHasLinkOutside || crossing == simAccessLinks
		simCommit(simNamesGone + len(simNames)) // the earlier changes can no longer be undone in order
		for fd := range simDescriptors {
			if simDescriptors[fd].file != nil && simIsOpenOutside(fd) {
				simForget(fd)
				simDescriptors[fd].isOutside = true
			}
		}
	}
	switch {
	case !simIsOutside(new):
		simReportAccess(old, crossing, 0)
	case !simIsOutside(old) && crossing == simAccessLinks:
		simReportAccess(new, crossing, 0)
	default:
		simReportAccess(new, O_WRONLY, 0)
	}
}
