package disktest

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// Run executes the steps of a script, which are separated by semicolons, in the current directory.
// It panics if a step fails. Files stay open.
func Run(script string) {
	r := runner{fds: map[string]int{}}
	for step := range strings.SplitSeq(script, ";") {
		w := append(strings.Fields(step), "", "", "", "") // missing arguments are empty
		if err := r.do(w[0], w[1], w[2], w[3]); err != nil {
			panic(fmt.Sprintf("disktest: %s: %v", step, err))
		}
	}
}

// runner holds the state of a script. It makes the system calls directly, so that a case controls
// exactly which ones occur.
type runner struct {
	// fds holds the descriptor that was opened last under each name.
	fds map[string]int
	// mapped is the memory of the latest mmap step.
	mapped []byte
}

// openFlags holds the flags for each argument of an open step.
var openFlags = map[string]int{
	"":       unix.O_RDWR | unix.O_CREAT | unix.O_TRUNC,
	"sync":   unix.O_RDWR | unix.O_CREAT | unix.O_SYNC,
	"append": unix.O_WRONLY | unix.O_APPEND,
	"read":   unix.O_RDONLY,
}

// do performs one step. name is a path, and the meaning of arg and text depends on op.
func (r *runner) do(op, name, arg, text string) (err error) {
	fd := r.fds[name]
	switch op {
	case "":
	case "create":
		openErr := r.do("open", name, "", "")
		writeErr := r.do("write", name, arg, "")
		syncErr := r.do("fsync", name, "", "")
		err = errors.Join(openErr, writeErr, syncErr)
	case "open":
		r.fds[name], err = unix.Open(name, openFlags[arg], 0o600)
	case "close":
		err = unix.Close(fd)
	case "write":
		_, err = unix.Write(fd, expand(arg))
	case "pwrite":
		_, err = unix.Pwrite(fd, expand(text), number(arg))
	case "truncate":
		err = unix.Truncate(name, number(arg))
	case "ftruncate":
		err = unix.Ftruncate(fd, number(arg))
	case "fallocate":
		err = unix.Fallocate(fd, 0, 0, number(arg))
	case "mmap":
		r.mapped, err = unix.Mmap(fd, 0, int(number(arg)), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	case "store":
		copy(r.mapped, arg)
	case "msync":
		err = unix.Msync(r.mapped, unix.MS_SYNC)
	case "fsync":
		err = unix.Fsync(fd)
	case "fsync-fails":
		if unix.Fsync(fd) != unix.EIO {
			err = errors.New("expected EIO")
		}
	case "fdatasync":
		err = unix.Fdatasync(fd)
	case "sync_file_range":
		err = unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WRITE|unix.SYNC_FILE_RANGE_WAIT_AFTER)
	case "syncfs":
		err = unix.Syncfs(fd)
	case "sync":
		_, _, _ = unix.Syscall(unix.SYS_SYNC, 0, 0, 0) // it cannot fail
	case "mkdir":
		err = os.Mkdir(name, 0o700)
	case "link":
		err = os.Link(name, arg)
	case "symlink":
		err = os.Symlink(name, arg)
	case "rename":
		err = os.Rename(name, arg)
	case "remove":
		err = os.Remove(name)
	default:
		err = errors.ErrUnsupported
	}
	return err
}
