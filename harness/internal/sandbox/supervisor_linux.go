package sandbox

import (
	"fmt"
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// ready is what the keeper tells the front once the trial runs. Anything else is why it can't.
const ready = "ready"

// supervise is the keeper's life. It returns the trial's exit code.
func supervise(l *list, front *os.File, refused string) int {
	runtime.LockOSThread() // the trial is killed when the *thread* that started it ends
	trial, err := startTrial(l, refused)
	if err != nil {
		fmt.Fprintln(front, err)
		return 1
	}
	fmt.Fprintln(front, ready)
	go followParent(front, trial)
	code := reapUntil(trial)
	endAll(nil)
	_ = l.remove() // what is still in use inside is removed by the front, when this process has gone, or by the next cell
	return code
}

func startTrial(l *list, refused string) (pid int, err error) {
	if err := adoptOrphans(); err != nil {
		return 0, err
	}
	if refused == "" {
		if err := furnish(); err != nil {
			return 0, err
		}
	}
	return syscall.ForkExec("/proc/self/exe", os.Args, &syscall.ProcAttr{
		Env:   append(os.Environ(), roleVariable+"="+trialRole+":"+refused),
		Files: []uintptr{0, 1, 2, l.file.Fd()},
		Sys:   &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL},
	})
}

// furnish makes new namespaces usable.
func furnish() error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("keep mounts apart: %w", err)
	}
	if os.Getpid() == 1 {
		if err := unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
			return fmt.Errorf("mount /proc: %w", err)
		}
	}
	return loopbackUp()
}

func loopbackUp() error {
	s, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(s)
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP)
	if err := unix.IoctlIfreq(s, unix.SIOCSIFFLAGS, request); err != nil {
		return fmt.Errorf("set loopback up: %w", err)
	}
	return nil
}

// followParent passes interrupts on to the trial, and ends it when the front has ended.
func followParent(front *os.File, trial int) {
	if _, err := front.Read(make([]byte, 1)); err == nil {
		unix.Kill(trial, unix.SIGINT)
		time.AfterFunc(Grace, func() { unix.Kill(trial, unix.SIGKILL) })
		front.Read(make([]byte, 1)) // again, or the front ended: it is the same
	}
	unix.Kill(trial, unix.SIGKILL)
}

// reapUntil waits for the trial, and for all orphans that end before.
func reapUntil(trial int) (code int) {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		if pid == trial {
			return exitCode(status)
		}
		if err != nil && err != syscall.EINTR {
			panic("the trial is no child of its keeper: " + err.Error())
		}
	}
}
