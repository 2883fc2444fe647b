package sandbox

import (
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// roleVariable marks a process as part of a sandbox. It holds the role and, after a colon, the
// reason why namespaces are unavailable. Child unsets it immediately.
const roleVariable = "ORDEAL_CELL"

// Roles in roleVariable. The front process has none.
const (
	supervisorRole = "keeper"
	workerRole     = "trial"
)

// Descriptors that the sandbox's processes inherit.
const (
	// listFD is the list of paths to remove.
	listFD = 3
	// frontFD is the supervisor's socket to the front process. Each byte from it is a relayedCtrlC
	// or a stopRequest, and its end means that the front process has exited.
	frontFD = 4
)

// current is the sandbox in which this process is the worker, or nil.
var current *Sandbox

// Child must be the first call in main and TestMain of a program that uses Enter. It returns unless
// this process was started as a sandbox's supervisor.
func Child() {
	role, refused, _ := strings.Cut(os.Getenv(roleVariable), ":")
	if role == "" {
		return
	}
	if err := os.Unsetenv(roleVariable); err != nil {
		panic(err)
	}
	l := &cleanupList{file: inheritFile(listFD)}
	if role == supervisorRole {
		code := supervise(l, inheritFile(frontFD), refused)
		os.Exit(code)
	}
	current = &Sandbox{Features: probeFeatures(refused), list: l}
}

// inheritFile returns an inherited descriptor and marks it close-on-exec.
func inheritFile(fd int) *os.File {
	unix.CloseOnExec(fd)
	path, err := os.Readlink("/proc/self/fd/" + strconv.Itoa(fd))
	if err != nil {
		panic("sandbox process was not started by Enter: unset " + roleVariable)
	}
	return os.NewFile(uintptr(fd), path)
}

// Inside reports whether this process is the worker of a sandbox.
func Inside() bool { return current != nil }
