package sandbox

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// killAll kills all descendants of this process, except for the subtrees of the children in spare,
// and waits until they are gone. This process must be a subreaper so that no orphan escapes.
//
// It reads the tree again after each round, because a process may fork until it is killed.
func killAll(spare []int) {
	for {
		left := ReadProcessTree().Descendants(os.Getpid(), spare...)
		if len(left) == 0 {
			return
		}
		for _, pid := range left {
			unix.Kill(pid, unix.SIGKILL)
		}
		for _, pid := range left {
			unix.Wait4(pid, nil, unix.WNOHANG, nil) // fails if not yet reparented
		}
		time.Sleep(exitPollInterval)
	}
}

// adoptOrphans makes this process the subreaper of its descendants.
func adoptOrphans() error { return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }
