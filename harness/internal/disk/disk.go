package disk

import "regexp"

// Trap selects the system calls at which a process is stopped. See Disk.Await.
type Trap struct {
	// Syncs selects syncs, which are stopped before they have any effect.
	Syncs bool
	// Renames selects renames, which are stopped after they are durable.
	Renames bool
	// Creations selects the creation of files, which is stopped after it is durable.
	Creations bool
	// Name, if not nil, must match the file's base name.
	Name *regexp.Regexp
	// Odds, if greater than 1, lets only one in this many matching calls trigger the trap.
	Odds uint64
	// CutsPower cuts the power when the trap triggers.
	CutsPower bool
}

// Loss describes the changes that a power loss reverted.
type Loss struct {
	// Files lists the files and directories whose content or name was reverted. The paths are
	// relative to the data directory and sorted. Only the first 20 are listed.
	Files []string
	// Pages is the number of lost 4 KiB pages.
	Pages int
	// Names is the number of reverted creations, renames and removals of files and directories.
	Names int
}

// Count returns the number of lost pages and directory changes.
func (l Loss) Count() int { return l.Pages + l.Names }
