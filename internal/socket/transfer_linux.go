//go:build !race

package socket

import (
	"syscall"
	"unsafe"
)

// An ordinary system call wakes the runtime's monitor thread in case the call blocks. At low load, that
// thread then costs as much as the call. Sockets never block, so these functions bypass the runtime.

// readNow reads from a socket, or returns syscall.EAGAIN.
func readNow(fd uintptr, b []byte) (int, error) { return transferNow(syscall.SYS_READ, fd, b) }

// writeNow writes as much as a socket accepts.
func writeNow(fd uintptr, b []byte) (int, error) { return transferNow(syscall.SYS_WRITE, fd, b) }

func transferNow(call, fd uintptr, b []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
