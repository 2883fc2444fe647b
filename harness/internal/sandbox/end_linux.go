package sandbox

import (
	"bytes"
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// endAll ends everything that this process's children, but those to spare, and their children started, and returns when
// all of it is gone. Orphans come to this process, which has to be their reaper, so that none escapes.
func endAll(spare []int) {
	for {
		left := offspring(spare)
		if len(left) == 0 {
			return
		}
		for _, pid := range left {
			unix.Kill(pid, unix.SIGKILL)
		}
		for _, pid := range left {
			unix.Wait4(pid, nil, unix.WNOHANG, nil) // fails for those that are no children of this process yet
		}
		time.Sleep(endPause)
	}
}

// offspring returns the children of this process, but those to spare, and all below them.
func offspring(spare []int) []int {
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
		return 0, false // it ended
	}
	// The name of the program, in brackets, may hold anything.
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if len(fields) < 2 {
		return 0, false
	}
	parent, err = strconv.Atoi(string(fields[1]))
	return parent, err == nil
}

// adoptOrphans makes this process the parent of all processes below it whose own parent ended.
func adoptOrphans() error { return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }
