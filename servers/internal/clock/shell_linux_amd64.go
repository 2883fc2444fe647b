package clock

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"ordeal/internal/sandbox"
)

// shells lists programs that launch a server rather than being one.
var shells = []string{"sh", "ash", "bash", "busybox", "dash", "ksh", "zsh", "env", "nice", "setpriv", "taskset"}

// isShell reports whether the process currently executes one of shells.
func isShell(pid int) bool {
	program, err := os.Readlink(sandbox.ProcPath(pid, "exe"))
	return err == nil && slices.Contains(shells, filepath.Base(program))
}

// followShell installs the clock when a shell execs its server, since each exec maps a new vDSO.
// That may take long or never happen, so the calling thread hands the tracing over to another
// thread. SIGSTOP holds the shell during the handover.
func (w *Wall) followShell(pid int) error {
	stopErr := syscall.Kill(pid, syscall.SIGSTOP)
	detachErr := syscall.PtraceDetach(pid)
	if err := errors.Join(stopErr, detachErr); err != nil {
		return fmt.Errorf("stop shell: %w", err)
	}

	seized := make(chan error)
	go func() {
		defer close(w.untraced)
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := ptrace(unix.PTRACE_SEIZE, pid, unix.PTRACE_O_TRACEEXEC)
		seized <- err
		if err != nil {
			return
		}
		if err := awaitExec(pid, func() bool { return !isShell(pid) }); err != nil {
			return // the shell has exited
		}
		_ = w.install(pid)            // on failure, jumps report no effect
		_ = syscall.PtraceDetach(pid) // fails if the process was killed
	}()

	// The shell continues even if it cannot be traced.
	seizeErr := <-seized
	if err := syscall.Kill(pid, syscall.SIGCONT); err != nil {
		return err
	}
	if seizeErr != nil {
		return clockUnsupportedError(seizeErr)
	}
	return nil
}

// awaitExec lets a traced process run until an exec after which final returns true. It returns an
// error if the process exits.
func awaitExec(pid int, final func() bool) error {
	for {
		status, err := awaitStop(pid)
		if err != nil {
			return err
		}
		request := unix.PTRACE_CONT
		signal := 0
		event := int(status >> 16) // a PTRACE_EVENT constant, or 0 for a signal; see ptrace(2)
		switch {
		case event == unix.PTRACE_EVENT_EXEC && final():
			return nil
		case event == unix.PTRACE_EVENT_STOP && status.StopSignal() != syscall.SIGTRAP:
			request = unix.PTRACE_LISTEN // stay paused until SIGCONT
		case event == 0:
			signal = int(status.StopSignal()) // deliver the signal that the tracer has intercepted
		}
		_ = ptrace(request, pid, signal) // if the process was killed, the next wait reports it
	}
}

// ptrace makes a request without an address. Package syscall lacks PTRACE_SEIZE and PTRACE_LISTEN.
func ptrace(request, pid, data int) error {
	_, _, errno := unix.Syscall6(unix.SYS_PTRACE, uintptr(request), uintptr(pid), 0, uintptr(data), 0, 0)
	if errno != 0 {
		return errno
	}
	return nil
}
