package disktest

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Run executes the steps of a script, which are separated by semicolons, in the current directory.
// It panics if a step fails, unless the step has a prefix such as "fails ENOENT", which requires
// that error. Files stay open.
func Run(script string) {
	r := runner{fds: map[string]int{}}
	for step := range strings.SplitSeq(script, ";") {
		words := strings.Fields(step)
		want := ""
		if len(words) > 2 && words[0] == "fails" {
			want = words[1]
			words = words[2:]
		}
		if got := errorName(r.run(words)); got != want {
			panic(fmt.Sprintf("disktest: %s: got error %q, want %q", step, got, want))
		}
	}
}

// errorName returns a name such as ENOENT for the error of a system call, and "" for nil.
func errorName(err error) string {
	if errno, ok := errors.AsType[unix.Errno](err); ok {
		return unix.ErrnoName(errno)
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

// runner holds the state of a script. It makes the system calls directly, so that a case controls
// exactly which ones occur.
type runner struct {
	// root is the prefix of all paths.
	root string
	// fds holds the descriptor that was opened last under each name.
	fds map[string]int
	// mapped is the memory of the latest mmap step.
	mapped []byte
}

// openFlags holds the flags for each argument of an open step.
var openFlags = map[string]int{
	"":       unix.O_RDWR | unix.O_CREAT | unix.O_TRUNC,
	"keep":   unix.O_RDWR | unix.O_CREAT,
	"new":    unix.O_RDWR | unix.O_CREAT | unix.O_EXCL,
	"sync":   unix.O_RDWR | unix.O_CREAT | unix.O_SYNC,
	"dsync":  unix.O_RDWR | unix.O_CREAT | unix.O_DSYNC,
	"append": unix.O_WRONLY | unix.O_APPEND,
	"log":    unix.O_RDWR | unix.O_CREAT | unix.O_APPEND,
	"read":   unix.O_RDONLY,
	"lock":   unix.O_RDONLY | unix.O_CREAT,
}

// heapMax bounds the bytes that a process has allocated at a step check-heap.
const heapMax = 16 << 20

// scriptStep is a parsed step. name is a path, and the meaning of arg and text depends on op.
type scriptStep struct{ op, name, arg, text string }

// parseStep returns the step with the given words. Missing arguments are empty.
func parseStep(words []string) scriptStep {
	var all [4]string
	copy(all[:], words)
	return scriptStep{op: all[0], name: all[1], arg: all[2], text: all[3]}
}

// run performs one step.
func (r *runner) run(words []string) error {
	s := parseStep(words)
	switch s.op {
	case "":
		return nil
	case "create":
		openErr := r.run([]string{"open", s.name})
		writeErr := r.run([]string{"write", s.name, s.arg})
		syncErr := r.run([]string{"fsync", s.name})
		return errors.Join(openErr, writeErr, syncErr)
	case "idle": // only simulated time has periodic commits and writeback
		if os.Getenv("SIM") != "" {
			time.Sleep(time.Duration(number(s.name)) * time.Second)
		}
		return nil
	case "check-heap": // the simulated model is a part of the process
		var stats runtime.MemStats
		if runtime.ReadMemStats(&stats); stats.TotalAlloc > heapMax {
			return fmt.Errorf("%d bytes were allocated", stats.TotalAlloc)
		}
		return nil
	}
	for _, run := range []func(scriptStep) error{r.runOnName, r.runOnDescriptor, r.runOnMapping} {
		if err := run(s); err != errUnknownStep {
			return err
		}
	}
	return errUnknownStep
}

var errUnknownStep = errors.New("unknown step")

// fd returns the descriptor with a name, or -1.
func (r *runner) fd(name string) int {
	if fd, ok := r.fds[name]; ok {
		return fd
	}
	return -1
}

// runOnName performs a step whose name is a path.
func (r *runner) runOnName(s scriptStep) error {
	path := r.root + s.name
	switch s.op {
	case "open":
		flags, known := openFlags[s.arg]
		if !known {
			return fmt.Errorf("unknown flags %q", s.arg)
		}
		fd, err := unix.Open(path, flags|unix.O_CLOEXEC, 0o600)
		if err == nil {
			r.fds[s.name] = fd
		}
		return err
	case "truncate":
		return unix.Truncate(path, number(s.arg))
	case "mkdir":
		return unix.Mkdir(path, directoryMode)
	case "mkfifo":
		return unix.Mkfifo(path, 0o600)
	case "chmod":
		mode, err := strconv.ParseUint(s.arg, 8, 32)
		return errors.Join(err, unix.Chmod(path, uint32(mode)))
	case "link":
		return unix.Link(path, r.root+s.arg)
	case "symlink":
		return unix.Symlink(s.name, r.root+s.arg)
	case "rename":
		return unix.Rename(path, r.root+s.arg)
	case "exchange":
		return unix.Renameat2(unix.AT_FDCWD, path, unix.AT_FDCWD, r.root+s.arg, unix.RENAME_EXCHANGE)
	case "remove":
		return os.Remove(path)
	}
	return errUnknownStep
}

// runOnDescriptor performs a step whose name is that of a descriptor.
func (r *runner) runOnDescriptor(s scriptStep) (err error) {
	fd := r.fd(s.name)
	switch s.op {
	case "close":
		delete(r.fds, s.name)
		err = unix.Close(fd)
	case "dup":
		if fd, err = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0); err == nil {
			r.fds[s.arg] = fd
		}
	case "seek":
		_, err = unix.Seek(fd, number(s.arg), unix.SEEK_SET)
	case "read":
		_, err = unix.Read(fd, make([]byte, number(s.arg)))
	case "write":
		_, err = unix.Write(fd, expand(s.arg))
	case "write-part": // arg is the number of bytes that the call must write
		var n int
		if n, err = unix.Write(fd, expand(s.text)); err == nil && int64(n) != number(s.arg) {
			err = fmt.Errorf("%d bytes were written", n)
		}
	case "pwrite":
		_, err = unix.Pwrite(fd, expand(s.text), number(s.arg))
	case "ftruncate":
		err = unix.Ftruncate(fd, number(s.arg))
	case "fallocate":
		err = unix.Fallocate(fd, 0, 0, number(s.arg))
	case "punch":
		err = unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, number(s.arg), number(s.text))
	case "zero":
		err = unix.Fallocate(fd, unix.FALLOC_FL_ZERO_RANGE, number(s.arg), number(s.text))
	case "fsync":
		err = unix.Fsync(fd)
	case "fdatasync":
		err = unix.Fdatasync(fd)
	case "sync_file_range": // arg is the length of the range, which is otherwise the whole file
		err = unix.SyncFileRange(fd, 0, number(cmp.Or(s.arg, "0")), unix.SYNC_FILE_RANGE_WRITE|unix.SYNC_FILE_RANGE_WAIT_AFTER)
	case "syncfs":
		err = unix.Syncfs(fd)
	case "sync":
		_, _, _ = unix.Syscall(unix.SYS_SYNC, 0, 0, 0) // it cannot fail
	default:
		err = errUnknownStep
	}
	return err
}

// runOnMapping performs a step that creates or uses the latest mapping.
func (r *runner) runOnMapping(s scriptStep) (err error) {
	mapped := r.mapped
	switch s.op {
	case "mmap", "mmap-read":
		protection := unix.PROT_READ
		if s.op == "mmap" {
			protection |= unix.PROT_WRITE
		}
		mapped, err = unix.Mmap(r.fd(s.name), 0, int(number(s.arg)), protection, unix.MAP_SHARED)
	case "mremap":
		mapped, err = unix.Mremap(mapped, int(number(s.arg)), unix.MREMAP_MAYMOVE)
	case "mprotect":
		err = unix.Mprotect(mapped, unix.PROT_READ|unix.PROT_WRITE)
	case "mprotect-part": // makes the pages with an offset and a length read-only
		err = unix.Mprotect(mapped[number(s.arg):][:number(s.text)], unix.PROT_READ)
	case "munmap":
		mapped, err = nil, unix.Munmap(mapped)
	case "munmap-part":
		err = unix.MunmapPtr(unsafe.Pointer(&mapped[number(s.arg)]), uintptr(number(s.text)))
	case "store":
		copy(mapped[number(s.arg):], expand(s.text))
	case "load": // reads the start of the file into the mapping, so that the kernel writes to it
		n := int(number(s.text))
		var got int
		if got, err = unix.Pread(r.fd(s.name), mapped[number(s.arg):][:n], 0); err == nil && got < n {
			err = errors.New("short read")
		}
	case "msync":
		if s.arg == "" {
			err = unix.Msync(mapped, unix.MS_SYNC)
		} else { // an offset and a length
			err = unix.Msync(mapped[number(s.arg):][:number(s.text)], unix.MS_SYNC)
		}
	default:
		err = errUnknownStep
	}
	if err == nil {
		r.mapped = mapped
	}
	return err
}
