package sandbox

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Supported returns nil if this operating system can run a sandbox.
func Supported() error { return nil }

// Enter re-executes this program with the same arguments in a new sandbox. In the outer process, it
// returns a nil sandbox and the inner exit code after cleanup has finished. In the inner process,
// it returns the sandbox immediately. The sandbox may have no external network access, so download
// dependencies before calling Enter.
//
// The first Ctrl-C is forwarded, and the worker has Grace to shut down. A second one kills it
// immediately.
func Enter() (box *Sandbox, code int, err error) {
	if current != nil {
		return current, 0, nil
	}
	l, err := newList()
	if err != nil {
		return nil, 1, err
	}
	defer l.file.Close()

	// If the supervisor is killed, this process inherits its descendants.
	if err := adoptOrphans(); err != nil {
		return nil, 1, fmt.Errorf("become subreaper: %w", err)
	}
	// Children that were started before the sandbox are not part of it.
	others := ReadProcessTree()[os.Getpid()]

	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer signal.Stop(signals)
	supervisor, toSupervisor, err := startSupervisor(l, nil /* env */)
	if err != nil {
		return nil, 1, errors.Join(err, l.remove())
	}
	defer toSupervisor.Close()
	go forwardSignals(signals, toSupervisor)
	err = supervisor.Wait()
	if supervisor.ProcessState != nil && supervisor.ProcessState.Exited() {
		err = nil // the exit code is the result
	}

	// The supervisor has normally cleaned up, unless it was killed.
	killAll(others)
	if err := l.remove(); err != nil {
		return nil, 1, fmt.Errorf("clean up sandbox: %w", err)
	}
	return nil, exitCode(supervisor.ProcessState.Sys().(syscall.WaitStatus)), err
}

// The bytes that the front process sends to the supervisor.
const (
	// stopRequest asks the sandbox to end.
	stopRequest = 0
	// relayedCtrlC is a Ctrl-C that is only passed on to the worker; see RelayCtrlC.
	relayedCtrlC = 1
)

// forwardSignals forwards the first two signals to the supervisor. A third terminates the front
// process, in case the supervisor hangs. Write errors are ignored, because they only mean that the
// supervisor has exited.
func forwardSignals(signals chan os.Signal, supervisor io.Writer) {
	for range 2 {
		for <-signals == os.Interrupt && relaysCtrlC() {
			supervisor.Write([]byte{relayedCtrlC})
		}
		supervisor.Write([]byte{stopRequest})
	}
	signal.Reset(os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
}

// startSupervisor starts the supervisor with as many namespaces as the machine permits. env is added
// to its environment.
func startSupervisor(l *cleanupList, env []string) (*exec.Cmd, *os.File, error) {
	var spaces uintptr = unix.CLONE_NEWNS | unix.CLONE_NEWIPC
	if !sharesNetwork() {
		spaces |= unix.CLONE_NEWNET
	}
	tries := []uintptr{
		spaces | unix.CLONE_NEWPID | unix.CLONE_NEWUSER,
		// A PID namespace needs a new /proc, which cannot be mounted where a container engine masks
		// parts of the old one.
		spaces | unix.CLONE_NEWUSER,
	}
	if os.Geteuid() == 0 { // root needs no user namespace
		tries = append([]uintptr{spaces | unix.CLONE_NEWPID}, tries...)
	}
	if current != nil && current.Features.Namespaces == "" { // a worker already has the capabilities
		tries = []uintptr{spaces | unix.CLONE_NEWPID, spaces}
	}
	var namespaceErr namespaceError
	for _, flags := range tries {
		supervisor, conn, err := startSupervisorIn(l, env, flags, "")
		if !errors.As(err, &namespaceErr) {
			return supervisor, conn, err
		}
	}
	return startSupervisorIn(l, env, 0, namespaceErrorReason(namespaceErr))
}

// namespaceError is the error for a supervisor that could not get the requested namespaces.
type namespaceError struct{ error }

// startSupervisorIn starts the supervisor in the namespaces that the clone flags select, and waits
// until it has started the worker. It returns the socket to the supervisor. refused is passed on as
// Features.Namespaces.
func startSupervisorIn(l *cleanupList, env []string, flags uintptr, refused string) (*exec.Cmd, *os.File, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}
	parentEnd := os.NewFile(uintptr(pair[0]), "supervisor")
	childEnd := os.NewFile(uintptr(pair[1]), "front")
	defer childEnd.Close()

	supervisor := exec.Command("/proc/self/exe")
	supervisor.Args = os.Args
	supervisor.Env = slices.Concat(os.Environ(), env, []string{roleVariable + "=" + supervisorRole + ":" + refused})
	supervisor.Stdin = os.Stdin
	supervisor.Stdout = os.Stdout
	supervisor.Stderr = os.Stderr
	supervisor.ExtraFiles = []*os.File{l.file, childEnd} // listFD and frontFD
	supervisor.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Cloneflags: flags}
	if flags&unix.CLONE_NEWUSER != 0 {
		uid := os.Getuid()
		gid := os.Getgid()
		supervisor.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: uid, HostID: uid, Size: 1}}
		supervisor.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{ContainerID: gid, HostID: gid, Size: 1}}
		// An unprivileged user keeps the same UID and would lose the namespace capabilities on
		// exec.
		supervisor.SysProcAttr.AmbientCaps = []uintptr{
			unix.CAP_NET_ADMIN, unix.CAP_NET_RAW, unix.CAP_NET_BIND_SERVICE, unix.CAP_SYS_ADMIN, unix.CAP_SYS_PTRACE,
		}
	}
	if err := supervisor.Start(); err != nil {
		parentEnd.Close()
		return nil, nil, namespaceError{err}
	}

	// Without this process's copy of the other end, the read below ends if the supervisor exits.
	childEnd.Close()
	response, _ := bufio.NewReader(parentEnd).ReadString('\n') // "" if the supervisor was killed
	response = strings.TrimSpace(response)
	if response == readyMessage {
		return supervisor, parentEnd, nil
	}
	parentEnd.Close()
	err = supervisor.Wait()
	if response != "" {
		return nil, nil, namespaceError{errors.New(response)}
	}
	return nil, nil, fmt.Errorf("sandbox supervisor exited before starting the worker: %w", err)
}

// exitCode returns the exit code as a shell reports it: 128 plus the number of a fatal signal.
func exitCode(s syscall.WaitStatus) int {
	if s.Signaled() {
		return 128 + int(s.Signal())
	}
	return s.ExitStatus()
}
