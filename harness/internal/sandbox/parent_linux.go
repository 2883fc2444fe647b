package sandbox

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Enter starts this program again, with the same arguments, inside a new cell, and returns when that has ended and all
// that it left is gone: here is nil, and code is what it ended with. In the program inside, it returns at once with the
// cell. Inside there may be no network but the trial's own: get before what has to come from elsewhere.
//
// The first Ctrl-C is passed on: the trial has Grace to end in order. The second one ends it at once.
func Enter() (cell *Sandbox, code int, err error) {
	if here != nil {
		return here, 0, nil
	}
	l, err := newList()
	if err != nil {
		return nil, 1, err
	}
	defer l.file.Close()
	// If the keeper is killed, this process takes over what it leaves.
	if err := adoptOrphans(); err != nil {
		return nil, 1, fmt.Errorf("become the reaper of all processes of a trial: %w", err)
	}
	others := offspring(nil)
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer signal.Stop(signals)
	keeper, toKeeper, err := startSupervisor(l)
	if err != nil {
		return nil, 1, errors.Join(err, l.remove())
	}
	defer toKeeper.Close()
	go passOn(signals, toKeeper)
	err = keeper.Wait()
	endAll(others)
	if err := l.remove(); err != nil {
		return nil, 1, fmt.Errorf("remove what the trial left: %w", err)
	}
	return nil, exitCode(keeper.ProcessState.Sys().(syscall.WaitStatus)), plainExit(err)
}

// passOn tells the keeper of each signal. The third one ends the front itself, in case that the keeper hangs.
func passOn(signals chan os.Signal, keeper io.Writer) {
	for range 2 {
		if _, ok := <-signals; !ok {
			return
		}
		keeper.Write([]byte{0}) // if it fails, the keeper has ended, and the front is about to
	}
	signal.Reset(os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
}

// startSupervisor tries to have all namespaces, then fewer, then none.
func startSupervisor(l *list) (*exec.Cmd, *os.File, error) {
	const spaces = unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWIPC
	tries := []uintptr{
		spaces | unix.CLONE_NEWPID | unix.CLONE_NEWUSER,
		spaces | unix.CLONE_NEWUSER, // engines hide a part of /proc, and the kernel then refuses a new one
	}
	if os.Geteuid() == 0 { // who has the machine's own rights keeps them
		tries = append([]uintptr{spaces | unix.CLONE_NEWPID}, tries...)
	}
	var refused refusal
	for _, flags := range tries {
		keeper, conn, err := startKeeperIn(l, flags, "")
		if !errors.As(err, &refused) {
			return keeper, conn, err
		}
	}
	return startKeeperIn(l, 0, whyNoNamespaces(refused))
}

// refusal is an error that says that a keeper could not have the namespaces that it was to have.
type refusal struct{ error }

func startKeeperIn(l *list, flags uintptr, refused string) (*exec.Cmd, *os.File, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}
	mine, theirs := os.NewFile(uintptr(pair[0]), "keeper"), os.NewFile(uintptr(pair[1]), "front")
	defer theirs.Close()
	keeper := exec.Command("/proc/self/exe")
	keeper.Args = os.Args
	keeper.Env = append(os.Environ(), roleVariable+"="+keeperRole+":"+refused)
	keeper.Stdin, keeper.Stdout, keeper.Stderr = os.Stdin, os.Stdout, os.Stderr
	keeper.ExtraFiles = []*os.File{l.file, theirs}
	keeper.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Cloneflags: flags}
	if flags&unix.CLONE_NEWUSER != 0 {
		keeper.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: os.Getuid(), HostID: os.Getuid(), Size: 1}}
		keeper.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{ContainerID: os.Getgid(), HostID: os.Getgid(), Size: 1}}
		// An ordinary user keeps his id, and so would lose with the next program what he may do to the new namespaces.
		keeper.SysProcAttr.AmbientCaps = []uintptr{
			unix.CAP_NET_ADMIN, unix.CAP_NET_RAW, unix.CAP_NET_BIND_SERVICE, unix.CAP_SYS_ADMIN, unix.CAP_SYS_PTRACE,
		}
	}
	if err := keeper.Start(); err != nil {
		mine.Close()
		return nil, nil, refusal{err}
	}
	theirs.Close()
	answer, _ := bufio.NewReader(mine).ReadString('\n') // "" if the keeper was killed
	if answer = strings.TrimSpace(answer); answer == ready {
		return keeper, mine, nil
	}
	mine.Close()
	err = keeper.Wait()
	if answer != "" {
		return nil, nil, refusal{errors.New(answer)}
	}
	return nil, nil, fmt.Errorf("the keeper of the cell ended before the trial began: %w", err)
}

func exitCode(s syscall.WaitStatus) int {
	if s.Signaled() {
		return 128 + int(s.Signal())
	}
	return s.ExitStatus()
}

// plainExit is nil if err is only that a process ended with a code.
func plainExit(err error) error {
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) && exit.Exited() {
		return nil
	}
	return err
}
