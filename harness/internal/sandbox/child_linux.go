package sandbox

import (
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// roleVariable tells a process that it was started as a part of a cell: the role, and for a trial after a colon why it
// has no namespaces. It is taken out of the environment at once.
const roleVariable = "ORDEAL_CELL"

const (
	keeperRole = "keeper"
	trialRole  = "trial"
)

// Files that the parts of a cell inherit.
const (
	listFile  = 3
	frontFile = 4
)

// here is the cell that this process is the trial of.
var here *Sandbox

// Child must be the first call in main, and in TestMain, of a program that uses Enter. It returns, unless this process
// was started to be the keeper of a cell.
func Child() {
	role, refused, _ := strings.Cut(os.Getenv(roleVariable), ":")
	if role == "" {
		return
	}
	if err := os.Unsetenv(roleVariable); err != nil {
		panic(err)
	}
	l := &list{file: inherited(listFile)}
	if role == keeperRole {
		os.Exit(supervise(l, inherited(frontFile), refused))
	}
	here = &Sandbox{Allows: allows(refused), list: l}
}

// inherited returns a file that must not be passed on to the processes of the trial.
func inherited(fd int) *os.File {
	unix.CloseOnExec(fd)
	path, err := os.Readlink("/proc/self/fd/" + strconv.Itoa(fd))
	if err != nil {
		panic("a part of a cell was started by something else: unset " + roleVariable)
	}
	return os.NewFile(uintptr(fd), path)
}

// Inside says whether this process is a trial in a cell.
func Inside() bool { return here != nil }
