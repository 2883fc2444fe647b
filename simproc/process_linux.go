package simproc

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"ordeal/internal/cputime"
	"ordeal/internal/sandbox"
)

// process is one incarnation of a program.
type process struct {
	watchdog
	cmd *exec.Cmd
	// to carries turns to the process, which reads them from descriptor 3.
	to *os.File
	// from carries the reports that the process writes to descriptor 4.
	from *bufio.Reader
	// fromFile is the pipe that from reads.
	fromFile *os.File
	// hung is nil until the watchdog, on another goroutine, finds the process hung.
	hung atomic.Pointer[dumpLocation]
}

// Supported returns nil if processes can be simulated on this operating system.
func Supported() error { return nil }

// pipe is a descriptor with blocking reads. Go's poller would double the system calls per turn.
type pipe int

// Read implements io.Reader.
func (p pipe) Read(b []byte) (int, error) {
	for {
		// Raw calls keep Go's scheduler from handing the processor to another thread in every turn.
		// The wait is in ppoll because signals interrupt it, unlike read, so the garbage collector
		// can still stop this goroutine while a process hangs.
		ready := unix.PollFd{Fd: int32(p), Events: unix.POLLIN}
		n, _, err := syscall.RawSyscall6(syscall.SYS_PPOLL, uintptr(unsafe.Pointer(&ready)), 1, 0, 0, 0, 0)
		if err == 0 {
			n, _, err = syscall.RawSyscall(syscall.SYS_READ, uintptr(p),
				uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
		}
		switch {
		case err == syscall.EINTR:
			runtime.Gosched()
		case err != 0:
			return 0, err
		case n == 0:
			return 0, io.EOF
		default:
			return int(n), nil
		}
	}
}

// newPipe returns a pipe in blocking mode. Those of os.Pipe are registered with Go's poller.
func newPipe() (r, w *os.File, err error) {
	var p [2]int
	if err := syscall.Pipe2(p[:], syscall.O_CLOEXEC); err != nil {
		return nil, nil, err
	}
	return os.NewFile(uintptr(p[0]), "pipe"), os.NewFile(uintptr(p[1]), "pipe"), nil
}

// readerBytes is a buffer size that holds most reports.
const readerBytes = 1 << 16

// startProcess starts a program whose output goes to out. It is killed when this process exits.
func startProcess(c Command, mounts Mounts, out *os.File, cpu *core) (*process, error) {
	mounted, err := mounts.open()
	for _, dir := range mounted {
		defer dir.Close()
	}
	if err != nil {
		return nil, err
	}
	childIn, toChild, err := newPipe()
	if err != nil {
		return nil, err
	}
	defer childIn.Close()
	fromChild, childOut, err := newPipe()
	if err != nil {
		toChild.Close()
		return nil, err
	}
	defer childOut.Close()

	p := &process{cmd: exec.Command(mounts.Real(c.Path), c.Args...), to: toChild, fromFile: fromChild}
	p.cmd.Args[0] = c.Path
	p.cmd.Dir = mounts.Real(c.Dir)
	p.cmd.Env = c.Env
	p.cmd.Stdout = out
	p.cmd.Stderr = out
	p.cmd.ExtraFiles = append([]*os.File{childIn, childOut, nil /* notes */}, mounted...)
	// Use a new process group so that Ctrl-C does not reach the child.
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}

	err = starter().Do(func() error {
		leave := cpu.enter() // the child inherits the affinity
		defer leave()
		return p.cmd.Start()
	})
	if err != nil {
		toChild.Close()
		fromChild.Close()
		return nil, err
	}
	p.from = bufio.NewReaderSize(pipe(fromChild.Fd()), readerBytes)
	return p, nil
}

// end kills the process if it is running, and returns its exit status.
func (p *process) end() string {
	// The pipes are no longer in use.
	_ = p.to.Close()
	_ = p.fromFile.Close()
	_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
	_ = p.cmd.Wait() // ProcessState has the details
	if p.hung.Load() != nil {
		return HungStatus
	}
	return p.cmd.ProcessState.String()
}

// pid returns the ID of the process.
func (p *process) pid() int { return p.cmd.Process.Pid }

// processorTime returns the processor time of a process that has ended.
func (p *process) processorTime() time.Duration { return cputime.Of(p.cmd.ProcessState) }

// starter is a thread that never exits, because the kernel kills a child when its parent thread
// exits.
var starter = sync.OnceValue(func() sandbox.Thread {
	t := sandbox.NewThread()
	_ = t.Do(fixAddresses) // few programs depend on addresses
	return t
})

// fixAddresses disables address space randomization for processes that this thread starts. Some
// containers do not permit it.
func fixAddresses() error {
	const noRandomAddresses = 0x40000 // ADDR_NO_RANDOMIZE
	if _, _, err := syscall.RawSyscall(syscall.SYS_PERSONALITY, noRandomAddresses, 0, 0); err != 0 {
		return err
	}
	return nil
}

// discardPrefix frees the space of the first n bytes of a file, if its file system can. The size stays.
func discardPrefix(f *os.File, n int64) {
	_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 0, n)
}
