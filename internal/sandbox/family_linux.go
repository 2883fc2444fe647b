package sandbox

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Family is a process and all its descendants. A process group is insufficient, because daemons and
// PostgreSQL's children leave their group, and orphans are reparented. Instead, the process is
// marked with a random soft RLIMIT_LOCKS. Linux does not enforce that limit, descendants inherit
// it, and /proc exposes it without privileges.
type Family struct {
	// leader is the PID of the first process, and the ID of its process group.
	leader int
	// mark is the limit as /proc prints it, or nil if only the leader's process group can be
	// signaled.
	mark []byte
}

// markMu is held while this process temporarily carries a family's mark.
var markMu sync.Mutex

// StartFamily calls start, which must start c, and returns the family of that process. The process
// leads a new process group. A process that this one starts by other means at the same moment
// inherits the mark too, and is killed with the family.
func StartFamily(c *exec.Cmd, start func() error) (f Family, err error) {
	c.SysProcAttr = cmp.Or(c.SysProcAttr, &syscall.SysProcAttr{})
	c.SysProcAttr.Setpgid = true
	markMu.Lock()
	defer markMu.Unlock()
	// The high bit gives every mark 19 digits, so it matches no ordinary limit and no part of
	// another mark.
	mark := 1<<62 | rand.Uint64()>>2
	if previous, ok := setMark(mark); ok {
		f.mark = strconv.AppendUint(nil, mark, 10)
		defer unix.Setrlimit(unix.RLIMIT_LOCKS, &previous)
	}
	if err := start(); err != nil {
		return f, err
	}
	f.leader = c.Process.Pid
	return f, nil
}

// setMark marks this process, so that its next child inherits the mark, and returns the limit to
// restore afterward. ok is false if the limit cannot be set, or if the PIDs in /proc are those of
// another namespace. markMu must be held.
func setMark(mark uint64) (previous unix.Rlimit, ok bool) {
	if isForeignProcfs() {
		return previous, false
	}
	if err := unix.Getrlimit(unix.RLIMIT_LOCKS, &previous); err != nil {
		return previous, false
	}
	err := unix.Setrlimit(unix.RLIMIT_LOCKS, &unix.Rlimit{Cur: mark, Max: previous.Max})
	return previous, err == nil
}

// Signal sends a signal to every process of the family, including those forked concurrently.
//
// It repeats its search until it finds no new member. Errors are ignored, because a member may exit
// at any time.
func (f Family) Signal(s syscall.Signal) {
	if f.leader != 0 { // after a failed start, 0 would select the group of this process
		unix.Kill(-f.leader, s)
	}
	sent := map[int]bool{}
	for more := true; more; {
		more = false
		for _, pid := range f.Members() {
			if !sent[pid] {
				sent[pid] = true
				more = s != unix.SIGCONT // continued processes keep forking
				unix.Kill(pid, s)
			}
		}
	}
}

// stopTimeout bounds the wait of AwaitStopped. A thread that waits for its disk does not stop before the
// disk has responded.
const stopTimeout = 250 * time.Millisecond

// AwaitStopped waits until the family has obeyed a SIGSTOP, for at most stopTimeout. The kernel gives the
// signal to one thread of each process, and the others keep running until that thread gets a processor.
func (f Family) AwaitStopped() {
	members := f.Members() // on a busy machine, this alone can take longer than stopTimeout
	deadline := time.Now().Add(stopTimeout)
	for _, pid := range members {
		for isAlive(pid) && !isStopped(pid) && time.Now().Before(deadline) {
			time.Sleep(exitPollInterval)
		}
	}
}

// isStopped reports whether a signal or a tracer has stopped all threads of a process.
func isStopped(pid int) bool {
	threads, _ := filepath.Glob(ProcPath(pid, "task/*/status"))
	for _, path := range threads {
		status, err := os.ReadFile(path) // fails if the thread has exited
		if err == nil && !strings.Contains(ProcField(status, "State:"), "stop") {
			return false
		}
	}
	return true
}

// End kills the family and returns once its ports and files are released. It cannot wait for that
// on a machine where the members cannot be marked.
func (f Family) End() {
	for {
		f.Signal(unix.SIGKILL)
		if len(f.Members()) == 0 {
			return
		}
		time.Sleep(exitPollInterval)
	}
}

// Members returns the PIDs of the family's live processes.
func (f Family) Members() (pids []int) {
	if f.mark == nil {
		return nil
	}
	for _, pid := range allPIDs() {
		limits, _ := os.ReadFile(ProcPath(pid, "limits")) // empty if the process has exited
		// This process carries the mark while it starts the family.
		if pid != os.Getpid() && bytes.Contains(limits, f.mark) && isAlive(pid) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// isAlive reports whether a process has a thread that has not exited.
func isAlive(pid int) bool {
	status, err := os.ReadFile(ProcPath(pid, "status"))
	if err != nil {
		return false
	}
	// A process is also shown as a zombie if only its main thread has exited.
	zombie := bytes.Contains(status, []byte("State:\tZ"))
	return !zombie || !bytes.Contains(status, []byte("Threads:\t1\n"))
}

// KillWithParent makes the kernel kill a new process when the thread that started it exits.
func KillWithParent(attr *syscall.SysProcAttr) { attr.Pdeathsig = syscall.SIGKILL }
