//go:build linux && (amd64 || arm64)

package disk

import (
	"encoding/binary"
	"os"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The io_uring operations that the tests use.
const (
	ringNop   = 0
	ringFsync = 3
	ringWrite = 23
)

// checked returns v, and aborts a test program if err is not nil.
func checked[T any](v T, err error) T {
	must(err)
	return v
}

// fdOf returns the descriptor of f.
func fdOf(f *os.File) int { return int(f.Fd()) }

// mustCall makes a system call, and aborts a test program if it fails.
//
//go:uintptrescapes
func mustCall(nr uintptr, args ...uintptr) uintptr {
	var a [6]uintptr
	copy(a[:], args)
	for {
		result, _, errno := unix.Syscall6(nr, a[0], a[1], a[2], a[3], a[4], a[5])
		if errno == 0 {
			return result
		}
		if errno != unix.EINTR {
			panic(errno)
		}
	}
}

// skipIfUnavailable skips a test if the machine refuses a system call, whatever its arguments.
func skipIfUnavailable(t *testing.T, nr uintptr) {
	if _, _, errno := unix.Syscall6(nr, 0, 0, 0, 0, 0, 0); errno == unix.ENOSYS || errno == unix.EPERM {
		t.Skipf("system call %d: %v", nr, errno)
	}
}

// runAIO performs an AIO request on f with text in an aligned buffer, and returns its result.
func runAIO(f *os.File, r aioRequest, text string) int64 {
	r.FD = uint32(f.Fd())
	if text != "" {
		buffer := checked(unix.Mmap(-1, 0, len(text), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON))
		copy(buffer, text)
		r.Buffer = uint64(uintptr(unsafe.Pointer(&buffer[0])))
		r.Count = uint64(len(text))
	}
	var context uintptr
	mustCall(unix.SYS_IO_SETUP, 1, uintptr(unsafe.Pointer(&context)))
	requests := []*aioRequest{&r}
	mustCall(unix.SYS_IO_SUBMIT, context, 1, uintptr(unsafe.Pointer(&requests[0])))
	var event [4]int64 // struct io_event
	mustCall(unix.SYS_IO_GETEVENTS, context, 1, 1, uintptr(unsafe.Pointer(&event)))
	runtime.KeepAlive(f)
	return event[2]
}

// newRing creates a ring with one slot. params is struct io_uring_params.
func newRing(flags uint32) (ring int, params [30]uint32) {
	params[ringSetupFlagsAt/4] = flags
	ring = int(mustCall(unix.SYS_IO_URING_SETUP, 1, uintptr(unsafe.Pointer(&params))))
	return ring, params
}

// runRing performs an io_uring request without data on f, and returns its result.
func runRing(op byte, f *os.File) int32 {
	const (
		tailParam        = 11 // sq_off.tail
		completionsParam = 25 // cq_off.cqes
		resultAt         = 8  // io_uring_cqe.res
		getEvents        = 1  // IORING_ENTER_GETEVENTS
		access           = unix.PROT_READ | unix.PROT_WRITE
	)
	ring, params := newRing(0)
	queues := checked(unix.Mmap(ring, 0, pageSize, access, unix.MAP_SHARED))
	request := checked(unix.Mmap(ring, ringRequestsOffset, ringRequestSize, access, unix.MAP_SHARED))
	request[0] = op
	binary.LittleEndian.PutUint32(request[ringFDAt:], uint32(f.Fd()))
	queues[params[tailParam]] = 1
	mustCall(unix.SYS_IO_URING_ENTER, uintptr(ring), 1)
	mustCall(unix.SYS_IO_URING_ENTER, uintptr(ring), 0, 1, getEvents)
	runtime.KeepAlive(f)
	return int32(binary.LittleEndian.Uint32(queues[params[completionsParam]+resultAt:]))
}

// asyncCases are the call cases of kernel AIO and io_uring.
var asyncCases = []callCase{
	{name: "AIO write", needs: unix.SYS_IO_SETUP, left: "f=old", note: "AIO", do: func() {
		show(runAIO(create("f", "old"), aioRequest{Opcode: aioWrite, Offset: 1}, "new"))
	}},
	{name: "AIO fsync", needs: unix.SYS_IO_SETUP, left: "f=old", note: "AIO", do: func() {
		f := createUnsynced("f", "old")
		show(runAIO(f, aioRequest{Opcode: aioFdatasync}, ""))
		write(f, "lost")
	}},
	{name: "AIO RWF_DSYNC", needs: unix.SYS_IO_SETUP, left: "f=new..... g=", note: "AIO", do: func() {
		createUnsynced("g", "lost")
		f := createUnsynced("f", "")
		must(unix.Fallocate(fdOf(f), 0, 0, 8))
		show(runAIO(f, aioRequest{Opcode: aioWrite, Flags: unix.RWF_DSYNC}, "new"))
	}},
	{name: "AIO O_DSYNC", needs: unix.SYS_IO_SETUP, left: "f=.{4096}", note: "AIO", do: func() {
		createUnsynced("f", "old")
		f := checked(os.OpenFile("f", os.O_WRONLY|unix.O_DSYNC, 0))
		show(unix.FcntlInt(f.Fd(), unix.F_SETFL, unix.O_DIRECT))
		show(runAIO(f, aioRequest{Opcode: aioWrite}, "unaligned"))
		show(runAIO(f, aioRequest{Opcode: aioWrite}, string(make([]byte, pageSize))))
	}},
	{name: "ring without data files", needs: unix.SYS_IO_URING_SETUP, left: "f=old", do: func() {
		f := create("f", "old")
		write(f, "lost")
		show(runRing(ringNop, f))
		show(runRing(ringWrite, checked(os.OpenFile(os.DevNull, os.O_WRONLY, 0))))
	}},
	{name: "ring fsync", needs: unix.SYS_IO_URING_SETUP, left: "f=one g=two", note: "io_uring", do: func() {
		show(runRing(ringFsync, createUnsynced("f", "one")))
		show(runRing(ringFsync, createUnsynced("g", "two")))
	}},
	{name: "ring write", needs: unix.SYS_IO_URING_SETUP, left: "f=new", note: "io_uring", do: func() {
		show(runRing(ringWrite, createUnsynced("f", "new")))
	}},
	{name: "ring directory sync", needs: unix.SYS_IO_URING_SETUP, left: "g=old", note: "io_uring", do: func() {
		create("f", "old")
		must(os.Rename("f", "g"))
		show(runRing(ringFsync, checked(os.Open("."))))
	}},
	{name: "polled ring", needs: unix.SYS_IO_URING_SETUP, left: "f=new", note: "SQPOLL", do: func() {
		newRing(ringPolled)
		createUnsynced("f", "new")
	}},
}
