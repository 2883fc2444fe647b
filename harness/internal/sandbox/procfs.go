//go:build linux

package sandbox

import (
	"bytes"
	"fmt"
	"os"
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
	text, err := os.ReadFile(fmt.Sprintf("/proc/self/fdinfo/%d", fd))
	if err != nil {
		return 0
	}
	return max(0, parsePID(text))
}

// parsePID parses the PID from a pidfd's fdinfo. It is -1 if the process has exited.
func parsePID(text []byte) int {
	for line := range bytes.Lines(text) {
		if value, ok := bytes.CutPrefix(line, []byte("Pid:")); ok {
			if n, err := strconv.Atoi(string(bytes.TrimSpace(value))); err == nil {
				return n
			}
		}
	}
	return 0
}
