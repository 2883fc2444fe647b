package sandbox

import (
	"bytes"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Family is a process with all its descendants. A process group is not enough: PostgreSQL's children and daemons leave
// theirs, and orphans have another parent. So the process starts with a random soft RLIMIT_LOCKS as a mark. Linux doesn't
// enforce that limit, descendants inherit it, and /proc shows it without any rights.
type Family struct {
	leader int
	// mark is the limit as /proc prints it; nil where only the leader's process group can be reached.
	mark []byte
}

// marking is held while this process has a family's mark itself.
var marking sync.Mutex

// StartFamily calls start, which starts one process as the leader of a new process group.
func StartFamily(start func() (pid int, err error)) (f Family, err error) {
	marking.Lock()
	defer marking.Unlock()
	var own unix.Rlimit
	mark := 1<<62 | rand.Uint64()>>2
	if !foreign() && unix.Getrlimit(unix.RLIMIT_LOCKS, &own) == nil &&
		unix.Setrlimit(unix.RLIMIT_LOCKS, &unix.Rlimit{Cur: mark, Max: own.Max}) == nil {
		f.mark = strconv.AppendUint(nil, mark, 10)
		defer unix.Setrlimit(unix.RLIMIT_LOCKS, &own)
	}
	f.leader, err = start()
	return f, err
}

// Signal sends a signal to every process of the family, also to those that are forked meanwhile.
func (f Family) Signal(s syscall.Signal) {
	unix.Kill(-f.leader, s)
	sent := map[int]bool{}
	for more := true; more; {
		more = false
		for _, pid := range f.Members() {
			if !sent[pid] {
				sent[pid], more = true, s != unix.SIGCONT // after that one they fork on
				unix.Kill(pid, s)
			}
		}
	}
}

// End kills the family, and returns when its ports and files are free.
func (f Family) End() {
	for f.Signal(unix.SIGKILL); len(f.Members()) > 0; f.Signal(unix.SIGKILL) {
		time.Sleep(endPause)
	}
}

// Members returns the processes with the mark that have not ended.
func (f Family) Members() (pids []int) {
	if f.mark == nil {
		return nil
	}
	entries, _ := os.ReadDir("/proc") // without it the process group is all that can be reached
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil || pid == os.Getpid() {
			continue
		}
		if limits, _ := os.ReadFile(ProcPath(pid, "limits")); bytes.Contains(limits, f.mark) && alive(pid) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// alive is false for a zombie whose other threads have ended too.
func alive(pid int) bool {
	status, err := os.ReadFile(ProcPath(pid, "status"))
	return err == nil && !(bytes.Contains(status, []byte("State:\tZ")) && bytes.Contains(status, []byte("Threads:\t1\n")))
}
