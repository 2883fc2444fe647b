package disk

import (
	"fmt"
	"regexp"
	"time"
)

// Trap selects the system calls at which a process is stopped. See Disk.Await.
type Trap struct {
	// A sync is stopped before it has any effect, and a rename after it is durable.
	Syncs, Renames bool
	// Name, if not nil, must match the file's base name.
	Name *regexp.Regexp
	// CutsPower cuts the power when the trap triggers.
	CutsPower bool
}

// Loss describes the changes that a power loss reverted.
type Loss struct {
	// Files is the number of files that lost content, and Pages is the number of lost 4 KiB pages.
	Files, Pages int
	// Names is the number of reverted creations, renames and removals of files and directories.
	Names int
}

func (l Loss) String() string {
	return fmt.Sprintf("%d pages of %d files, %d directory entries", l.Pages, l.Files, l.Names)
}

// Counts holds a disk's cumulative statistics, which show that interception worked and how much it
// cost.
type Counts struct {
	// Calls is the number of intercepted system calls. Opens, Writes, Syncs and Names count those
	// that affected the data directory.
	Calls, Opens, Writes, Syncs, Names uint64
	// Busy is the time spent handling the calls, excluding injected sync delays.
	Busy time.Duration
}
