//go:build amd64 || arm64

package disk

import (
	"slices"

	"golang.org/x/sys/unix"
)

// The kernel runs the filter before each system call of the process. Only calls that may change the
// data are intercepted, and the filter recognizes them by descriptor number: this package opens
// data files at base and above, while sockets stay below.

// rule applies the action then to some system calls if all conditions hold. Otherwise the calls
// are allowed.
type rule struct {
	calls []uint32
	then  uint32
	when  []condition
}

// condition is BPF code that allows the call if the condition does not hold.
type condition []unix.SockFilter

const (
	allow       = 0x7fff0000
	notify      = 0x7fc00000
	returnErrno = 0x00050000 // OR-ed with an errno
)

// modifyingOpenFlags holds the open flags that can modify a file.
const modifyingOpenFlags = unix.O_WRONLY | unix.O_RDWR | unix.O_CREAT | unix.O_TRUNC

// firstNonStdFD is the first descriptor after stdin, stdout and stderr, which shells redirect.
const firstNonStdFD = 3

func rules(base uint32) []rule {
	data := []condition{isData(0, base)}
	return append([]rule{
		{[]uint32{unix.SYS_WRITE, unix.SYS_PWRITE64, unix.SYS_WRITEV, unix.SYS_PWRITEV, unix.SYS_PWRITEV2, unix.SYS_FTRUNCATE, unix.SYS_FALLOCATE},
			notify, []condition{isDataOrStandard(0, base)}},
		{[]uint32{unix.SYS_CLOSE, unix.SYS_DUP, unix.SYS_DUP3, unix.SYS_FLOCK}, notify, data},
		{[]uint32{unix.SYS_MMAP}, notify, []condition{hasBit(2, unix.PROT_WRITE), hasBit(3, unix.MAP_SHARED), isData(4, base)}},
		{[]uint32{unix.SYS_FCNTL}, notify, []condition{isData(0, base),
			isOneOf(1, unix.F_DUPFD, unix.F_DUPFD_CLOEXEC, unix.F_OFD_SETLK, unix.F_OFD_SETLKW)}},
		{[]uint32{unix.SYS_OPENAT}, notify, []condition{hasBit(2, modifyingOpenFlags)}},
		{[]uint32{unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_SYNC, unix.SYS_SYNCFS, unix.SYS_MSYNC, unix.SYS_TRUNCATE}, notify, nil},
		{[]uint32{unix.SYS_RENAMEAT, unix.SYS_RENAMEAT2, unix.SYS_UNLINKAT, unix.SYS_MKDIRAT, unix.SYS_LINKAT, unix.SYS_SYMLINKAT}, notify, nil},
		// These calls would bypass interception. Programs have fallbacks for systems that lack
		// them.
		{[]uint32{unix.SYS_IO_URING_SETUP, unix.SYS_IO_SETUP, unix.SYS_OPENAT2}, returnErrno | uint32(unix.ENOSYS), nil},
		{[]uint32{unix.SYS_COPY_FILE_RANGE}, returnErrno | uint32(unix.ENOSYS), []condition{isData(2, base)}},
		{[]uint32{unix.SYS_SENDFILE}, returnErrno | uint32(unix.EINVAL), data},
		{[]uint32{unix.SYS_SPLICE}, returnErrno | uint32(unix.EINVAL), []condition{isData(2, base)}},
		{[]uint32{unix.SYS_IOCTL}, returnErrno | uint32(unix.EOPNOTSUPP), []condition{isOneOf(1, unix.FICLONE, unix.FICLONERANGE)}},
	}, legacyRules(base)...)
}

// filter returns the complete BPF program.
func filter(base uint32) []unix.SockFilter {
	code := []unix.SockFilter{load(4), jump(unix.BPF_JEQ, auditArch, 1, 0), ret(allow), load(0)}
	for _, r := range rules(base) {
		body := append(slices.Concat(r.when...), ret(r.then))
		for _, nr := range r.calls {
			code = slices.Concat(code, []unix.SockFilter{jump(unix.BPF_JEQ, nr, 0, uint8(len(body)))}, body)
		}
	}
	return append(code, ret(allow))
}

func hasBit(arg, bits uint32) condition {
	return condition{loadArg(arg), jump(unix.BPF_JSET, bits, 1, 0), ret(allow)}
}

func isOneOf(arg uint32, values ...uint32) condition {
	c := condition{loadArg(arg)}
	for i, v := range values {
		c = append(c, jump(unix.BPF_JEQ, v, uint8(len(values)-i), 0))
	}
	return append(c, ret(allow))
}

// isData matches descriptors at or above base, but not -1.
func isData(arg, base uint32) condition {
	return condition{loadArg(arg), jump(unix.BPF_JGE, 1<<31, 1, 0), jump(unix.BPF_JGE, base, 1, 0), ret(allow)}
}

func isDataOrStandard(arg, base uint32) condition {
	return condition{loadArg(arg), jump(unix.BPF_JGE, base, 2, 0), jump(unix.BPF_JGE, firstNonStdFD, 0, 1), ret(allow)}
}

func ret(what uint32) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: what}
}

// load loads 32 bits of struct seccomp_data: 0 is the call's number, 4 the architecture.
func load(offset uint32) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset}
}

// loadArg loads the lower 32 bits of an argument, assuming little-endian byte order.
func loadArg(i uint32) unix.SockFilter { return load(16 + 8*i) }

// jump returns an instruction that skips the number of instructions given by yes if the test holds,
// and by no otherwise.
func jump(test uint16, k uint32, yes, no uint8) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_K | test, K: k, Jt: yes, Jf: no}
}
