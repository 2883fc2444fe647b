//go:build amd64 || arm64

package disk

import (
	"slices"

	"golang.org/x/sys/unix"
)

// The kernel runs the filter before each system call of the process. Only calls that may change the
// data are intercepted, and the filter recognizes them by descriptor number: this package opens
// data files at base and above, while sockets stay below.

// rule applies the action then to a system call if all conditions hold. Otherwise the call is
// allowed.
type rule struct {
	nr   uint32
	then uint32
	when []condition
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
	dataOrStandard := []condition{isDataOrStandard(0, base)}
	return append([]rule{
		{unix.SYS_WRITE, notify, dataOrStandard},
		{unix.SYS_CLOSE, notify, data},
		{unix.SYS_MMAP, notify, []condition{hasBit(2, unix.PROT_WRITE), hasBit(3, unix.MAP_SHARED), isData(4, base)}},
		{unix.SYS_FCNTL, notify, []condition{isData(0, base),
			isOneOf(1, unix.F_DUPFD, unix.F_DUPFD_CLOEXEC, unix.F_OFD_SETLK, unix.F_OFD_SETLKW)}},
		{unix.SYS_OPENAT, notify, []condition{hasBit(2, modifyingOpenFlags)}},
		{unix.SYS_PWRITE64, notify, dataOrStandard},
		{unix.SYS_WRITEV, notify, dataOrStandard},
		{unix.SYS_PWRITEV, notify, dataOrStandard},
		{unix.SYS_PWRITEV2, notify, dataOrStandard},
		{unix.SYS_FSYNC, notify, nil},
		{unix.SYS_FDATASYNC, notify, nil},
		{unix.SYS_SYNC, notify, nil},
		{unix.SYS_SYNCFS, notify, nil},
		{unix.SYS_MSYNC, notify, nil},
		{unix.SYS_TRUNCATE, notify, nil},
		{unix.SYS_FTRUNCATE, notify, dataOrStandard},
		{unix.SYS_FALLOCATE, notify, dataOrStandard},
		{unix.SYS_RENAMEAT, notify, nil},
		{unix.SYS_RENAMEAT2, notify, nil},
		{unix.SYS_UNLINKAT, notify, nil},
		{unix.SYS_MKDIRAT, notify, nil},
		{unix.SYS_LINKAT, notify, nil},
		{unix.SYS_SYMLINKAT, notify, nil},
		{unix.SYS_DUP, notify, data},
		{unix.SYS_DUP3, notify, data},
		{unix.SYS_FLOCK, notify, data},
		// These calls would bypass interception. Programs have fallbacks for systems that lack
		// them.
		{unix.SYS_IO_URING_SETUP, returnErrno | uint32(unix.ENOSYS), nil},
		{unix.SYS_IO_SETUP, returnErrno | uint32(unix.ENOSYS), nil},
		{unix.SYS_OPENAT2, returnErrno | uint32(unix.ENOSYS), nil},
		{unix.SYS_COPY_FILE_RANGE, returnErrno | uint32(unix.ENOSYS), []condition{isData(2, base)}},
		{unix.SYS_SENDFILE, returnErrno | uint32(unix.EINVAL), data},
		{unix.SYS_SPLICE, returnErrno | uint32(unix.EINVAL), []condition{isData(2, base)}},
		{unix.SYS_IOCTL, returnErrno | uint32(unix.EOPNOTSUPP), []condition{isOneOf(1, unix.FICLONE, unix.FICLONERANGE)}},
	}, legacyRules(base)...)
}

// filter returns the complete BPF program.
func filter(base uint32) []unix.SockFilter {
	code := []unix.SockFilter{load(4), jump(unix.BPF_JEQ, auditArch, 1, 0), ret(allow), load(0)}
	for _, r := range rules(base) {
		body := append(slices.Concat(r.when...), ret(r.then))
		code = append(code, jump(unix.BPF_JEQ, r.nr, 0, uint8(len(body))))
		code = append(code, body...)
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
