package disk

import (
	"regexp"
	"time"
)

// Trap selects the system calls at which a process is stopped, or of which one fails. See Disk.Await and
// Disk.SetErrorTrap.
type Trap struct {
	// Syncs selects syncs, which are stopped before they have any effect.
	Syncs bool
	// Renames selects renames, which are stopped before they have any effect, or once they are durable.
	Renames bool
	// Creations selects the creation of files, which is stopped as a rename is.
	Creations bool
	// Openings selects the opening of existing files and directories, which can only fail.
	Openings bool
	// Reads selects the reads of files, which can only fail.
	Reads bool
	// Removals selects the removal of files and directories, which is stopped before it has any effect.
	Removals bool
	// Changes selects writes and changes of a file's size, which are stopped before they have any effect.
	// Only a few writes trigger the trap, because they would hide all other calls.
	Changes bool
	// Name, if not nil, must match the file's base name.
	Name *regexp.Regexp
	// Odds, if greater than 1, lets only one in this many matching calls trigger the trap.
	Odds uint64
	// CutsPower cuts the power when the trap triggers.
	CutsPower bool
	// Hold, if not 0, lets the call succeed, but delays the next intercepted calls for that time.
	Hold time.Duration
	// WarmUp is the time in which the trap learns the busy files: those that are written or synced
	// meanwhile. Their writes and syncs never trigger it.
	WarmUp time.Duration
	// Skips, if not nil, reports whether to pass over a call. It receives the result that Await would have.
	Skips func(location string) bool
}

// Loss describes the changes that a power loss reverted.
type Loss struct {
	// Files lists the files and directories whose content or name was reverted. The paths are
	// relative to the data directory or begin with $TMPDIR, and are sorted. Only the first 20 are listed.
	Files []string
	// Unforgiven lists in the same way the files that have lost content only because the disk is strict.
	Unforgiven []string
	// Pages is the number of lost 4 KiB pages.
	Pages int
	// Names is the number of reverted creations, renames and removals of files and directories.
	Names int
}

// Count returns the number of lost pages and directory changes.
func (l Loss) Count() int { return l.Pages + l.Names }
