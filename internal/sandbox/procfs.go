//go:build linux

package sandbox

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"
)

// ProcPath returns the path of a file in the /proc directory of a process or thread. It translates
// id if /proc belongs to a different PID namespace than this process.
func ProcPath(id int, name string) string {
	if isForeignProcfs() {
		id = translatePID(id)
	}
	return "/proc/" + strconv.Itoa(id) + "/" + name
}

// isForeignProcfs reports whether /proc belongs to another PID namespace.
var isForeignProcfs = sync.OnceValue(func() bool {
	self, err := os.Readlink("/proc/self")
	return err == nil && self != strconv.Itoa(os.Getpid())
})

// pidfdThread is PIDFD_THREAD, which allows a pidfd for a non-leader thread (Linux 6.9 and later).
const pidfdThread = unix.O_EXCL

// translatePID returns the PID that /proc uses for id, or 0 on failure.
func translatePID(id int) int {
	fd, err := unix.PidfdOpen(id, pidfdThread)
	if err == unix.EINVAL {
		fd, err = unix.PidfdOpen(id, 0)
	}
	if err != nil {
		return 0
	}
	defer unix.Close(fd)
	text, _ := os.ReadFile(fmt.Sprintf("/proc/self/fdinfo/%d", fd)) // an empty text has no PID
	return max(0, parsePID(text))
}

// parsePID parses the PID from a pidfd's fdinfo. It is -1 if the process has exited.
func parsePID(text []byte) int {
	pid, _ := strconv.Atoi(ProcField(text, "Pid:")) // 0 if the field is missing
	return pid
}

// ProcField returns the rest of the line that starts with name in a file of /proc, or "".
//
// For example, ProcField(status, "PPid:") returns "1" for the line "PPid: 1".
func ProcField(text []byte, name string) string {
	for line := range bytes.Lines(text) {
		if value, ok := bytes.CutPrefix(line, []byte(name)); ok {
			return string(bytes.TrimSpace(value))
		}
	}
	return ""
}

// allPIDs returns the IDs of the processes in /proc.
func allPIDs() (pids []int) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		panic("no /proc: " + err.Error())
	}
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// ProcessTree maps the ID of each process to those of its children.
type ProcessTree map[int][]int

// ReadProcessTree returns the current processes.
func ReadProcessTree() ProcessTree {
	tree := ProcessTree{}
	for _, pid := range allPIDs() {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // empty if the process has exited
		if parent, err := strconv.Atoi(ProcField(status, "PPid:")); err == nil {
			tree[parent] = append(tree[parent], pid)
		}
	}
	return tree
}

// Descendants returns the descendants of a process, except for the subtrees of those in spare.
func (t ProcessTree) Descendants(pid int, spare ...int) (found []int) {
	for _, child := range t[pid] {
		if !slices.Contains(spare, child) {
			found = append(found, child)
			found = append(found, t.Descendants(child)...)
		}
	}
	return found
}
