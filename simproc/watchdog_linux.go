package simproc

import (
	"bytes"
	"io"
	"math"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"ordeal/internal/sandbox"
)

const (
	// dumpTimeMax is like Config.TurnMax, for printing the goroutines.
	dumpTimeMax = 30 * time.Second
	// clockTick is the unit of processor time in /proc (USER_HZ).
	clockTick = 10 * time.Millisecond
)

// Indexes in the result of readStat. See proc_pid_stat(5).
const (
	statState      = 0
	statUserTime   = 11
	statSystemTime = 12
)

// dumpLocation specifies where a hung process prints its goroutines.
type dumpLocation struct {
	// path is the file of the standard error, which the program may have redirected. It is "" if
	// the standard error is not a regular file.
	path string
	// offset is the size of the file before the dump.
	offset int64
}

// watch ends the process once it exceeds Config.TurnMax or Command.WindowMax. window is World.window.
func (p *process) watch(turnMax, windowMax time.Duration, window *atomic.Uint64) {
	var turn, pace turnMeter
	p.poll(func() bool {
		phase := p.phase.Load()
		now, ok := p.readActivity()
		if !ok {
			return false
		}
		pace.add(2*window.Load()+1, now) // it measures each window like one turn
		isCreeping := pace.used >= windowMax && !now.asleep
		if !isCreeping && (p.phase.Load() != phase || turn.add(phase, now) < turnMax) {
			return false
		}
		p.endHung()
		return true
	})
}

// endHung makes the process dump its goroutines and exit, and kills it if the dump hangs too.
func (p *process) endHung() {
	p.hung.Store(p.locateDump())
	p.requestDump()
	var meter turnMeter
	p.poll(func() bool {
		now, ok := p.readActivity()
		if !ok {
			return false
		}
		if spent := meter.add(1 /* phase */, now); spent < dumpTimeMax {
			return false
		}
		_ = p.cmd.Process.Kill() // fails if the process has exited
		return true
	})
}

// requestDump sends SIGQUIT. The program cannot handle or ignore it, because package os/signal
// receives only simulated signals. An active thread is preferred, because the runtime cannot print
// the stack of a goroutine that runs on another thread.
func (p *process) requestDump() {
	for tid, state := range p.threadStates() {
		if state != "R" && p.isIdle(tid) {
			continue
		}
		if err := unix.Tgkill(p.cmd.Process.Pid, tid, unix.SIGQUIT); err == nil {
			return
		}
	}
	_ = p.cmd.Process.Signal(unix.SIGQUIT) // fails if the process has exited
}

// isIdle reports whether a sleeping thread waits in futex, as the runtime's spare threads do. It
// returns true if the system call is unknown.
func (p *process) isIdle(tid int) bool {
	dir := p.procPath("task/" + strconv.Itoa(tid))
	call, err := os.ReadFile(dir + "/syscall")
	if err != nil || strings.HasPrefix(string(call), strconv.Itoa(unix.SYS_FUTEX)+" ") {
		return true
	}
	// Under an emulator, the number is that of another architecture.
	function, _ := os.ReadFile(dir + "/wchan") // some kernels do not name the function that waits
	return bytes.Contains(function, []byte("futex"))
}

// locateDump returns the current end of the process's standard error.
func (p *process) locateDump() *dumpLocation {
	path, _ := os.Readlink(p.procPath("fd/2")) // Stat fails for ""
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return &dumpLocation{}
	}
	return &dumpLocation{path: path, offset: info.Size()}
}

// readDump returns the dump of a process that has exited with HungStatus, or "" if it is
// unreadable.
func (p *process) readDump() string {
	dump := p.hung.Load()
	f, err := os.Open(dump.path)
	if err != nil {
		return ""
	}
	defer f.Close()
	output, _ := io.ReadAll(io.NewSectionReader(f, dump.offset, math.MaxInt64)) // a part is useful too
	return extractDump(string(output))
}

// readActivity polls the process. ok is false if the process is gone.
func (p *process) readActivity() (a activity, ok bool) {
	stat := readStat(p.procPath("stat"))
	if len(stat) <= statSystemTime {
		return a, false
	}
	for _, field := range []int{statUserTime, statSystemTime} {
		ticks, _ := strconv.ParseInt(stat[field], 10, 64) // always a number
		a.processorTime += time.Duration(ticks) * clockTick
	}
	states := p.threadStates()
	for _, state := range states {
		if state != "S" {
			return a, true
		}
	}
	a.asleep = len(states) > 0 && !p.hasUnreadReport()
	return a, true
}

// hasUnreadReport reports whether the process waits for the world to read its report.
func (p *process) hasUnreadReport() bool {
	conn, err := p.fromFile.SyscallConn()
	if err != nil {
		return false
	}
	var unread uint32 // stays 0 if the pipe is closed
	_ = conn.Control(func(fd uintptr) { unread, _ = unix.IoctlGetUint32(int(fd), unix.TIOCINQ) })
	return unread > 0
}

// threadStates returns the state of each thread by its ID, such as "R" (runnable) or "S" (asleep).
func (p *process) threadStates() map[int]string {
	states := map[int]string{}
	dir := p.procPath("task/")
	threads, _ := os.ReadDir(dir) // empty if the process is gone
	for _, thread := range threads {
		tid, _ := strconv.Atoi(thread.Name()) // always a number
		if stat := readStat(dir + thread.Name() + "/stat"); len(stat) > 0 {
			states[tid] = stat[statState]
		}
	}
	return states
}

// procPath returns the path of a file in the process's directory in /proc.
func (p *process) procPath(name string) string { return sandbox.ProcPath(p.cmd.Process.Pid, name) }

// readStat returns the fields of a stat file that follow the program's name.
func readStat(path string) []string {
	text, _ := os.ReadFile(path) // empty if the process is gone
	return strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
}
