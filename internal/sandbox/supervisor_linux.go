package sandbox

import (
	"fmt"
	"os"
	"runtime"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// readyMessage is the supervisor's message to the front process once the worker has started. Any
// other message is an error.
const readyMessage = "ready"

// supervise is the supervisor's main function. It returns the worker's exit code.
func supervise(l *cleanupList, front *os.File, refused string) int {
	runtime.LockOSThread() // Pdeathsig kills the worker when this thread exits
	worker, err := startWorker(l, refused)
	if err != nil {
		fmt.Fprintln(front, err)
		return 1
	}
	fmt.Fprintln(front, readyMessage)
	go followFront(front, worker)
	code := reapUntil(worker)
	killAll(nil)
	_ = l.remove() // the front process or the next sandbox removes files that are still in use
	return code
}

// startWorker finishes the setup of the sandbox and starts the worker. It does not use package
// exec, because reapUntil waits for all children.
func startWorker(l *cleanupList, refused string) (pid int, err error) {
	if err := adoptOrphans(); err != nil {
		return 0, err
	}
	if refused == "" {
		if err := setUpNamespaces(); err != nil {
			return 0, err
		}
	}
	return syscall.ForkExec("/proc/self/exe", os.Args, &syscall.ProcAttr{
		Env:   append(os.Environ(), roleVariable+"="+workerRole+":"+refused),
		Files: []uintptr{0, 1, 2, l.file.Fd()},
		Sys:   &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL},
	})
}

// setUpNamespaces sets up the mounts and the loopback interface of new namespaces.
func setUpNamespaces() error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	// In a new PID namespace, the inherited /proc would show the IDs of the outer one.
	if os.Getpid() == 1 {
		if err := unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
			return fmt.Errorf("mount /proc: %w", err)
		}
	}
	_ = resolveHostName() // most servers work without it
	if sharesNetwork() {
		return nil
	}
	return LoopbackUp()
}

// LoopbackUp brings up the loopback interface of the calling thread's network namespace.
func LoopbackUp() error {
	if err := netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "lo"}}); err != nil {
		return fmt.Errorf("bring up loopback: %w", err)
	}
	return nil
}

// followFront forwards an interrupt to the worker, and kills the worker when the front process
// exits. Errors of the signals are ignored, because they only mean that the worker has exited.
func followFront(front *os.File, worker int) {
	request := make([]byte, 1)
	_, err := front.Read(request)
	for ; err == nil && request[0] == relayedCtrlC; _, err = front.Read(request) {
		unix.Kill(worker, unix.SIGINT)
	}
	if err == nil {
		stop := unix.SIGINT
		if relaysCtrlC() {
			stop = unix.SIGTERM
		}
		unix.Kill(worker, stop)
		time.AfterFunc(Grace, func() { unix.Kill(worker, unix.SIGKILL) })
		front.Read(make([]byte, 1)) // a second interrupt or the front process's exit
	}
	unix.Kill(worker, unix.SIGKILL)
}

// reapUntil reaps orphans until the worker exits, and returns its exit code.
func reapUntil(worker int) (code int) {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		if pid == worker {
			return exitCode(status)
		}
		if err != nil && err != syscall.EINTR {
			panic("wait for worker: " + err.Error())
		}
	}
}

// killAll kills all descendants of this process, except for the subtrees of the children in spare,
// and waits until they are gone. This process must be a subreaper so that no orphan escapes.
//
// It reads the tree again after each round, because a process may fork until it is killed.
func killAll(spare []int) {
	for {
		left := ReadProcessTree().Descendants(os.Getpid(), spare...)
		if len(left) == 0 {
			return
		}
		for _, pid := range left {
			unix.Kill(pid, unix.SIGKILL)
		}
		for _, pid := range left {
			unix.Wait4(pid, nil, unix.WNOHANG, nil) // fails if not yet reparented
		}
		time.Sleep(exitPollInterval)
	}
}

// adoptOrphans makes this process the subreaper of its descendants. It does nothing where that
// feature is missing, as under QEMU 7.2. Without a PID namespace, a server that detaches itself from its
// parent can then outlive the sandbox. A simulated server cannot detach itself.
func adoptOrphans() error {
	err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
	if err == unix.EINVAL {
		return nil
	}
	return err
}
