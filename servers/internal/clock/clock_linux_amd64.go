package clock

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ordeal/internal/sandbox"
	"ordeal/nemesis/target"
)

// Wall is the adjustable wall clock of a process in any language, and of children that it
// forks without exec. Monotonic clocks are not adjusted, because a program that computes a deadline
// on one monotonic clock and waits on another would hang. It is safe for concurrent use.
type Wall struct {
	// mu guards memFile, codeAddress and offset.
	mu sync.Mutex
	// memFile is the process's memory. It is nil while the process is a shell.
	memFile *os.File
	// codeAddress is the address of clockCode in the process.
	codeAddress int64
	// offset is the latest argument of Set. A shell's server starts with it.
	offset time.Duration
	// untraced is closed when the process is no longer traced.
	untraced chan struct{}
}

// Start starts a command with an adjustable wall clock. execs is the number of wrapper
// programs, such as the disk's, that exec before the real program. A shell is followed until it
// execs its server.
//
// The machine must permit tracing. If its kernel does not support such a clock, the command is
// still started, and the error wraps errors.ErrUnsupported. After any other error, the command is
// not running.
//
// The calling thread becomes the parent of the process, which matters for Pdeathsig.
func Start(c *exec.Cmd, execs int) (*Wall, error) {
	// Only the tracing thread can detach.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := startTraced(c, execs); err != nil {
		return nil, err
	}
	w := &Wall{untraced: make(chan struct{})}
	pid := c.Process.Pid
	if isShell(pid) {
		return w, w.followShell(pid)
	}
	close(w.untraced)
	installErr := w.install(pid)
	if err := syscall.PtraceDetach(pid); err != nil {
		return nil, fmt.Errorf("detach from process: %w", err)
	}
	if installErr != nil {
		return nil, clockUnsupportedError(installErr)
	}
	return w, nil
}

// install installs the clock in a traced process that has not executed any instruction of its
// program yet.
func (w *Wall) install(pid int) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	memory, err := os.OpenFile(sandbox.ProcPath(pid, "mem"), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	w.codeAddress, err = installClockCode(pid, memory)
	if err != nil {
		closeErr := memory.Close()
		return errors.Join(err, closeErr)
	}
	w.memFile = memory
	return w.write(w.memFile)
}

// clockUnsupportedError returns the error for a process that is running without an adjustable
// clock.
func clockUnsupportedError(cause error) error {
	return fmt.Errorf("cannot adjust the process's clock: %w: %w", cause, errors.ErrUnsupported)
}

// startTraced starts a command and stops it before the first instruction of its final program.
func startTraced(c *exec.Cmd, execs int) error {
	c.SysProcAttr = cmp.Or(c.SysProcAttr, &syscall.SysProcAttr{})
	c.SysProcAttr.Ptrace = true
	if err := c.Start(); err != nil {
		return err
	}
	pid := c.Process.Pid
	if _, err := awaitStop(pid); err != nil || execs == 0 {
		return err
	}

	// The process has stopped in the first wrapper. Let it run to the last exec.
	optionsErr := syscall.PtraceSetOptions(pid, syscall.PTRACE_O_TRACEEXEC)
	continueErr := syscall.PtraceCont(pid, 0)
	if err := errors.Join(optionsErr, continueErr); err != nil {
		return fmt.Errorf("trace process: %w", err)
	}
	return awaitExec(pid, func() bool {
		execs--
		return execs == 0
	})
}

// The codes with which waitid reports that a process has ended. Package unix lacks them.
const (
	cldExited = 1
	cldKilled = 2
	cldDumped = 3
)

// awaitStop waits until the process stops. If the process exits, it is left for c.Wait to reap.
func awaitStop(pid int) (syscall.WaitStatus, error) {
	var info unix.Siginfo
	var status syscall.WaitStatus
	for {
		// WNOWAIT only peeks at the event, which Wait4 then consumes if it is a stop.
		err := unix.Waitid(unix.P_PID, pid, &info, unix.WEXITED|unix.WSTOPPED|unix.WNOWAIT|unix.WALL, nil)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return 0, fmt.Errorf("wait for process: %w", err)
		}
		if info.Code == cldExited || info.Code == cldKilled || info.Code == cldDumped {
			return 0, errors.New("process exited before exec")
		}

		_, err = syscall.Wait4(pid, &status, syscall.WALL, nil)
		if err == syscall.EINTR {
			continue
		}
		if err != nil {
			return status, err
		}
		if !status.Stopped() {
			return status, errors.New("process was killed before exec")
		}
		return status, nil
	}
}

// Set sets the offset of the wall clock from the true time, which must not move it before 1970. It
// also updates the clock's copies in any relatives that were forked from the process. It returns
// target.ErrClockUnreachable if the process currently has no such clock, because it is a shell or
// has executed another program.
func (w *Wall) Set(ahead time.Duration, relatives ...int) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Now().Add(ahead).UnixNano() < 0 {
		return fmt.Errorf("the clock would be before 1970: %v", ahead)
	}
	w.offset = ahead
	if w.memFile == nil {
		return target.ErrClockUnreachable
	}
	err := w.write(w.memFile)
	for _, pid := range relatives {
		if memory, err := os.OpenFile(sandbox.ProcPath(pid, "mem"), os.O_RDWR, 0); err == nil {
			_ = w.write(memory) // the process may have executed another program or exited
			memory.Close()
		}
	}
	return err
}

// write stores the offset in a process's memory, if clockCode is installed there.
func (w *Wall) write(memory *os.File) error {
	// The header varies, so only the instructions after it identify the code.
	found := make([]byte, len(clockCode))
	header := binary.Size(clockHeader{})
	if _, err := memory.ReadAt(found, w.codeAddress); err != nil || !bytes.Equal(found[header:], clockCode[header:]) {
		return target.ErrClockUnreachable
	}

	// The process may read concurrently, so write the inactive slot first and then switch to it.
	inactive := settingSize - int64(found[activeSlotOffset])
	writes := []struct{ position, value int64 }{
		{position: settingsOffset + inactive, value: int64(w.offset)},
		{position: activeSlotOffset, value: inactive},
	}
	for _, word := range writes {
		b := binary.LittleEndian.AppendUint64(nil, uint64(word.value))
		if _, err := memory.WriteAt(b, w.codeAddress+word.position); err != nil {
			return fmt.Errorf("%w: %w", target.ErrClockUnreachable, err) // the process has just exited
		}
	}
	return nil
}

// AwaitUntraced waits until tracing has ended. Call it before Wait, which would treat a ptrace stop
// as an exit.
func (w *Wall) AwaitUntraced() { <-w.untraced }

// Close releases the process's memory file and leaves its clock unchanged.
func (w *Wall) Close() error { return w.memFile.Close() }
