//go:build amd64 || arm64

package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A seccomp filter can be installed only by the process that it applies to, and Go cannot run code
// between fork and exec. Wrap therefore starts this program in place of the server. That child
// installs the filter, sends its listener to the parent over a socket, and then executes the
// server, which keeps the filter.

// childName is the argv[0] with which this program is re-executed to install the filter and exec
// the target program.
const childName = "ordeal: disk interposer"

const (
	// dataFrom is the first descriptor for data files if the rlimit allows it.
	dataFrom = 16384
	// dataMax is the number of descriptors for data files. Further open files are not tracked.
	dataMax = 4096
	// messageMax is the size, in bytes, at which a message from the child is truncated.
	messageMax = 1024
	// exitCannotExecute is the child's exit code after an error, as in a shell.
	exitCannotExecute = 127
)

// fdRange is the range [from, to) of descriptors.
type fdRange struct{ from, to uint32 }

// Wrap modifies an unstarted command so that its process and all descendants use this disk. The
// caller must call started after c.Start returns, even if Start failed. started returns an error if
// the program could not be executed.
func (d *Disk) Wrap(c *exec.Cmd) (started func() error, err error) {
	if c.Err != nil {
		return nil, c.Err
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("create socket pair: %w", err)
	}
	childEnd := os.NewFile(uintptr(pair[1]), "disk")
	// The socket follows the descriptors that the program expects, and is closed on exec.
	socketFD := firstNonStdFD + len(c.ExtraFiles)
	c.ExtraFiles = append(slices.Clip(c.ExtraFiles), childEnd)
	c.Args = append([]string{childName, strconv.Itoa(socketFD), c.Path}, c.Args...)
	c.Path = "/proc/self/exe"
	return func() error {
		childEnd.Close()
		defer unix.Close(pair[0])
		l, data, err := receiveListener(pair[0])
		if err != nil {
			return err
		}
		d.startSupervisor(l, data)
		return nil
	}, nil
}

// receiveListener receives the seccomp listener and the data descriptor range from the child.
//
// A message with a descriptor holds the two bounds of the range. A message without one is the text
// of an error.
func receiveListener(socket int) (l listener, data fdRange, err error) {
	text := make([]byte, messageMax)
	rights := make([]byte, unix.CmsgSpace(4)) // for one descriptor
	n, rightsLen, _, _, err := unix.Recvmsg(socket, text, rights, unix.MSG_CMSG_CLOEXEC)
	if err != nil {
		return 0, fdRange{}, fmt.Errorf("receive seccomp listener: %w", err)
	}
	if n == 0 {
		return 0, fdRange{}, errors.New(
			"process exited before its disk was set up: the parent program must call disk.Child first")
	}
	if rightsLen == 0 {
		return 0, fdRange{}, errors.New(string(text[:n]))
	}

	data = fdRange{from: binary.LittleEndian.Uint32(text), to: binary.LittleEndian.Uint32(text[4:])}
	messages, err := unix.ParseSocketControlMessage(rights[:rightsLen])
	if err != nil {
		return 0, fdRange{}, err
	}
	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil {
		return 0, fdRange{}, err
	}

	// The socket is closed on a successful exec. Before that, the child may send an error.
	n, _, err = unix.Recvfrom(socket, text, 0)
	if err == nil && n > 0 {
		err = errors.New(string(text[:n]))
	}
	if err != nil {
		unix.Close(fds[0])
		return 0, fdRange{}, err
	}
	return listener(fds[0]), data, nil
}

// A tracer is notified of an exec only for the main thread, so Child must run on that thread.
func init() {
	if os.Args[0] == childName {
		runtime.LockOSThread()
	}
}

// Child must be called at the start of main and TestMain in every program that uses a Disk. It
// returns immediately unless the process was started through Wrap, in which case it never returns.
func Child() {
	if len(os.Args) < 4 || os.Args[0] != childName {
		return
	}
	// The arguments are the socket, the path of the program, and the program's own argv.
	socket, err := strconv.Atoi(os.Args[1])
	if err != nil {
		panic("disk: child was not started by Wrap")
	}
	unix.CloseOnExec(socket)
	err = execFiltered(socket, os.Args[2], os.Args[3:])
	unix.Write(socket, []byte(err.Error()))
	unix.Exit(exitCannotExecute)
}

// execFiltered installs the filter and executes a program. It returns only if that fails.
func execFiltered(socket int, path string, argv []string) error {
	if err := install(socket); err != nil {
		return err
	}
	return fmt.Errorf("start %s: %w", path, syscall.Exec(path, argv, os.Environ()))
}

// install installs the filter on this thread, from which the program inherits it, and sends the
// listener to the parent.
func install(socket int) error {
	data, err := reserveDescriptors()
	if err != nil {
		return err
	}
	if !hasAdminCapability() {
		if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
			return fmt.Errorf("set no_new_privs: %w", err)
		}
	}

	code := filter(data.from)
	program := unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]}
	// The first flag needs Linux 5.19. An older kernel rejects it with EINVAL.
	for _, flags := range []uintptr{unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, 0} {
		l, _, errno := unix.RawSyscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER,
			flags|unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(&program)))
		switch errno {
		case 0:
			text := binary.LittleEndian.AppendUint32(nil, data.from)
			text = binary.LittleEndian.AppendUint32(text, data.to)
			return unix.Sendmsg(socket, text, unix.UnixRights(int(l)), nil, 0)
		case unix.EINVAL:
			continue
		case unix.EBUSY:
			return errors.New("install seccomp filter: the process already has a seccomp listener")
		default:
			return fmt.Errorf("install seccomp filter: %w", errno)
		}
	}
	return errors.New("install seccomp filter: requires Linux 5.9 or later")
}

// hasAdminCapability reports whether this thread has CAP_SYS_ADMIN. Without it, a filter requires
// no_new_privs, which disables setuid programs.
func hasAdminCapability() bool {
	var sets [2]unix.CapUserData
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0])
	return err == nil && sets[0].Effective&(1<<unix.CAP_SYS_ADMIN) != 0
}

// reserveDescriptors returns the descriptor range reserved for data files. The process can use all
// lower descriptors for other purposes. The open-file limit is raised to include the range, and is
// never lowered.
func reserveDescriptors() (data fdRange, err error) {
	// Go replaces the inherited limit at startup. Even a failed Exec restores it.
	_ = syscall.Exec("", nil, nil)
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return fdRange{}, fmt.Errorf("get open file limit: %w", err)
	}
	data.from = uint32(min(limit.Max/2, dataFrom))
	data.to = uint32(min(limit.Max, uint64(data.from)+dataMax))
	limit.Cur = max(limit.Cur, uint64(data.to))
	if err := syscall.Setrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return fdRange{}, fmt.Errorf("set open file limit to %d: %w", limit.Cur, err)
	}
	return data, nil
}
