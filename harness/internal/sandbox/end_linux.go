package sandbox

import (
	"bytes"
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// killAll kills all descendants of this process, except for the subtrees of the children in spare,
// and waits until they are gone. This process must be a subreaper so that no orphan escapes.
func killAll(spare []int) {
	for {
		left := descendants(spare)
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

// descendants returns the descendants of this process, except for the subtrees of the children in
// spare.
func descendants(spare []int) []int {
	children := make(map[int][]int)
	entries, err := os.ReadDir("/proc")
	if err != nil {
		panic("no /proc: " + err.Error())
	}
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil {
			if parent, ok := parentOf(pid); ok {
				children[parent] = append(children[parent], pid)
			}
		}
	}
	var found []int
	for _, pid := range children[os.Getpid()] {
		if !slices.Contains(spare, pid) {
			found = append(found, pid)
		}
	}
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i]]...)
	}
	return found
}

func parentOf(pid int) (parent int, ok bool) {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return 0, false // the process exited
	}
	// The parenthesized program name may contain any character.
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if len(fields) < 2 {
		return 0, false
	}
	parent, err = strconv.Atoi(string(fields[1]))
	return parent, err == nil
}

// adoptOrphans makes this process the subreaper of its descendants.
func adoptOrphans() error { return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }
