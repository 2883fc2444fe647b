package disk

import (
	"fmt"
	"regexp"
	"time"
)

// Trap is a kind of system call at which a process is stopped: see Disk.Await.
type Trap struct {
	// A sync is stopped before it has done anything, a rename after it is durable.
	Syncs, Renames bool
	// Name, if not nil, must match the file's name without its folder.
	Name *regexp.Regexp
	// CutsPower cuts the power at that moment.
	CutsPower bool
}

// Loss is what a power loss took back.
type Loss struct {
	// Files is how many files lost content, Pages how many pieces of 4 KiB of it.
	Files, Pages int
	// Names is how many creations, renames and removals of files and folders were undone.
	Names int
}

func (l Loss) String() string {
	return fmt.Sprintf("%d pages of %d files, %d names", l.Pages, l.Files, l.Names)
}

// Counts is what a disk has seen since it was made: the evidence that it stood between, and what that cost.
type Counts struct {
	// Calls is how many system calls of the processes were looked at; Opens, Writes, Syncs and Names are those that
	// concerned the data.
	Calls, Opens, Writes, Syncs, Names uint64
	// Busy is the time spent on them, without the time for which syncs were held back on purpose.
	Busy time.Duration
}
