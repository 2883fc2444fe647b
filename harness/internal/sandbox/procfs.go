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

// ProcPath is a file below /proc, in the folder of a process or thread, which this process knows by the number id. In a
// PID namespace without a /proc of its own the numbers there are others than those that system calls give: then they are
// translated.
func ProcPath(id int, name string) string {
	if foreign() {
		id = translate(id)
	}
	return "/proc/" + strconv.Itoa(id) + "/" + name
}

// foreign says whether /proc has the numbers of another namespace.
var foreign = sync.OnceValue(func() bool {
	self, err := os.Readlink("/proc/self")
	return err == nil && self != strconv.Itoa(os.Getpid())
})

// threads lets a pidfd stand for a thread that is not the first of its process, since Linux 6.9.
const threads = unix.O_EXCL

// translate returns the number in /proc, or 0, which nothing has.
func translate(id int) int {
	fd, err := unix.PidfdOpen(id, threads)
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
	return max(0, pid(text))
}

// pid reads what /proc tells of a pidfd: the process's number there, or -1 if it has ended.
func pid(text []byte) int {
	for line := range bytes.Lines(text) {
		if value, ok := bytes.CutPrefix(line, []byte("Pid:")); ok {
			if n, err := strconv.Atoi(string(bytes.TrimSpace(value))); err == nil {
				return n
			}
		}
	}
	return 0
}
