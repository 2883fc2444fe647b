//go:build amd64 || arm64

package disk

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// The types below mirror those of linux/seccomp.h, so the order and the sizes of their fields are
// fixed. See seccomp_unotify(2).

// call is struct seccomp_notif: a system call that awaits a response.
type call struct {
	// id matches the response to the call.
	id uint64
	// tid is the ID of the calling thread.
	tid   uint32
	flags uint32
	// nr is the number of the system call.
	nr   int32
	arch uint32
	ip   uint64
	// args holds the raw arguments. Pointers refer to the caller's memory; see readMemory.
	args [6]uint64
}

// currentDir is AT_FDCWD, which is negative, as a raw argument of a call.
const currentDir = unix.AT_FDCWD & (1<<64 - 1)

// response is struct seccomp_notif_resp.
type response struct {
	id uint64
	// value is the result of a successful call.
	value int64
	// errno is the negated error number, or 0.
	errno int32
	// flags is SECCOMP_USER_NOTIF_FLAG_CONTINUE if the kernel is to execute the call. value and
	// errno must then be 0.
	flags uint32
}

// addFDRequest is struct seccomp_notif_addfd.
type addFDRequest struct {
	id    uint64
	flags uint32
	// from is a descriptor of this process.
	from uint32
	// to is the number of its copy in the calling process.
	to uint32
	// bits holds the flags of that copy: O_CLOEXEC or 0.
	bits uint32
}

// listener is the descriptor that receives a filter's notifications.
type listener int

// ioctl makes a request of the listener, and returns 0 on success.
func (l listener) ioctl(request uintptr, arg unsafe.Pointer) unix.Errno {
	_, _, e := unix.Syscall(unix.SYS_IOCTL, uintptr(l), request, uintptr(arg))
	return e
}

// next waits for a call. It returns false when all filtered processes have exited.
func (l listener) next(c *call) bool {
	for {
		p := []unix.PollFd{{Fd: int32(l), Events: unix.POLLIN}}
		if _, err := unix.Poll(p, -1); err != nil {
			continue // interrupted by a signal
		}
		if p[0].Revents&unix.POLLIN == 0 {
			return false
		}
		*c = call{}
		// ENOENT means that the thread was interrupted or exited. Other threads may still make
		// calls.
		if errno := l.ioctl(unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(c)); errno == 0 {
			return true
		}
	}
}

// enableSyncWakeup enables synchronous wakeups between the process and the supervisor on one core
// (Linux 6.6 and later).
func (l listener) enableSyncWakeup() {
	// An older kernel rejects the request, and is merely slower.
	unix.Syscall(unix.SYS_IOCTL, uintptr(l), unix.SECCOMP_IOCTL_NOTIF_SET_FLAGS,
		unix.SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP)
}

// send sends a response. It can fail only if the calling thread has exited.
func (l listener) send(r *response) {
	for {
		if errno := l.ioctl(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(r)); errno != unix.EINTR {
			return
		}
	}
}

// isPending reports whether a call still awaits its response, so its thread has not been killed.
func (l listener) isPending(c *call) bool {
	return l.ioctl(unix.SECCOMP_IOCTL_NOTIF_ID_VALID, unsafe.Pointer(&c.id)) != unix.ENOENT
}

// lowestFD makes addFD choose the lowest free number, as open does.
const lowestFD = 0

// addFD installs a copy of descriptor from in the process as descriptor to, and responds with that
// number. It returns EBADF if the number exceeds the process's open-file limit.
//
// It avoids SECCOMP_ADDFD_FLAG_SEND, which does both in one step: if this thread receives a signal
// meanwhile, as is common in Go, the process may get descriptor 0 as the result.
func (l listener) addFD(c *call, from int, to uint32, closeOnExec bool) unix.Errno {
	a := addFDRequest{id: c.id, from: uint32(from), to: to}
	if to != lowestFD {
		a.flags = unix.SECCOMP_ADDFD_FLAG_SETFD
	}
	if closeOnExec {
		a.bits = unix.O_CLOEXEC
	}
	for {
		n, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(l), unix.SECCOMP_IOCTL_NOTIF_ADDFD,
			uintptr(unsafe.Pointer(&a)))
		switch errno {
		case 0:
			l.send(&response{id: c.id, value: int64(n)})
			return 0
		case unix.EINTR:
			continue
		default:
			return errno
		}
	}
}
