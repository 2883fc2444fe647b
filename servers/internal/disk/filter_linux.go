//go:build amd64 || arm64

package disk

import (
	"slices"

	"golang.org/x/sys/unix"
)

// The kernel runs the filter before each system call of the process. Only calls that may read or change
// the data are intercepted, and the filter recognizes them by descriptor number: this package opens
// data files at base and above, while sockets stay below.

// rule passes some system calls to the supervisor if all conditions hold. Otherwise the calls are
// allowed.
type rule struct {
	// calls holds system call numbers. Each may appear in only one rule.
	calls []uint32
	// conditions must all hold. Without any, the rule always applies.
	conditions []condition
	// refuses makes the calls fail instead, as in a kernel that lacks them.
	refuses bool
}

// condition is BPF code that allows the call if the condition does not hold.
type condition []unix.SockFilter

const (
	// allow is SECCOMP_RET_ALLOW: the kernel executes the call.
	allow = 0x7fff0000
	// notify is SECCOMP_RET_USER_NOTIF: the call waits for the supervisor.
	notify = 0x7fc00000
	// refuse makes the call fail with ENOSYS.
	refuse = unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)
)

// modifyingOpenFlags holds the open flags that can modify a file.
const modifyingOpenFlags = unix.O_WRONLY | unix.O_RDWR | unix.O_CREAT | unix.O_TRUNC

// firstNonStdFD is the first descriptor after stdin, stdout and stderr, which shells redirect.
const firstNonStdFD = 3

// rules returns the rules for a process whose data descriptors start at base.
func rules(base uint32) []rule {
	data := isData(0, base)
	usesData := isDataOrStandard(0, base)
	return append([]rule{
		// Calls that read or change content.
		{
			calls: []uint32{
				unix.SYS_WRITE, unix.SYS_PWRITE64, unix.SYS_WRITEV, unix.SYS_PWRITEV, unix.SYS_FALLOCATE,
				unix.SYS_READ, unix.SYS_PREAD64, unix.SYS_READV, unix.SYS_PREADV, unix.SYS_PREADV2,
			},
			conditions: []condition{usesData},
		},
		// The source of these calls is a file, whereas that of splice is mostly a socket or a pipe.
		{calls: []uint32{unix.SYS_SENDFILE, unix.SYS_COPY_FILE_RANGE}},
		{calls: []uint32{unix.SYS_SPLICE}, conditions: []condition{isDataOrStandard(2, base)}},
		{
			calls:      []uint32{unix.SYS_IOCTL},
			conditions: []condition{usesData, isOneOf(1, unix.FICLONE, unix.FICLONERANGE)},
		},
		// These may commit the journal, so they matter even for a file that is not tracked.
		{calls: []uint32{unix.SYS_PWRITEV2, unix.SYS_FTRUNCATE}},
		// Calls that affect the supervisor's copies of descriptors, or that map a file.
		{calls: []uint32{unix.SYS_CLOSE, unix.SYS_DUP, unix.SYS_FLOCK}, conditions: []condition{data}},
		{calls: []uint32{unix.SYS_DUP3}},
		{calls: []uint32{unix.SYS_MMAP}, conditions: []condition{hasBit(3, unix.MAP_SHARED)}},
		{calls: []uint32{unix.SYS_MPROTECT}, conditions: []condition{hasBit(2, unix.PROT_WRITE)}},
		{
			calls: []uint32{unix.SYS_FCNTL},
			conditions: []condition{
				data,
				isOneOf(1, unix.F_DUPFD, unix.F_DUPFD_CLOEXEC, unix.F_OFD_SETLK, unix.F_OFD_SETLKW),
			},
		},
		// Without MS_SYNC, msync makes nothing durable.
		{calls: []uint32{unix.SYS_MSYNC}, conditions: []condition{hasBit(2, unix.MS_SYNC)}},
		// A filter cannot read memory, so the supervisor decides whether these calls concern the
		// data directory.
		{calls: []uint32{
			unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_SYNC, unix.SYS_SYNCFS, unix.SYS_TRUNCATE,
			unix.SYS_RENAMEAT, unix.SYS_RENAMEAT2, unix.SYS_UNLINKAT, unix.SYS_MKDIRAT, unix.SYS_LINKAT,
			unix.SYS_SYMLINKAT, unix.SYS_OPENAT, unix.SYS_OPENAT2,
		}},
		// Asynchronous requests complete without a system call, so a sync could neither be delayed nor fail.
		{calls: []uint32{unix.SYS_IO_SETUP, unix.SYS_IO_URING_SETUP}, refuses: true},
	}, legacyRules()...)
}

// filter returns the complete BPF program.
//
// It allows the calls of other architectures, whose numbers differ. It then compares the call's
// number with that of each rule, and skips the rule's body unless they are equal. Every path
// through a body returns, so the number stays in the accumulator for the next comparison.
func filter(base uint32) []unix.SockFilter {
	code := []unix.SockFilter{
		load(offsetArch),
		jump(unix.BPF_JEQ, auditArch, 1, 0),
		ret(allow),
		load(offsetNumber),
	}
	for _, r := range rules(base) {
		action := uint32(notify)
		if r.refuses {
			action = refuse
		}
		body := append(slices.Concat(r.conditions...), ret(action))
		for _, nr := range r.calls {
			code = append(code, jump(unix.BPF_JEQ, nr, 0, uint8(len(body))))
			code = append(code, body...)
		}
	}
	return append(code, ret(allow))
}

// hasBit holds if the argument with index arg has any of the bits.
func hasBit(arg, bits uint32) condition {
	return condition{loadArg(arg), jump(unix.BPF_JSET, bits, 1, 0), ret(allow)}
}

// isOneOf holds if the argument with index arg equals one of the values.
func isOneOf(arg uint32, values ...uint32) condition {
	c := condition{loadArg(arg)}
	for i, v := range values {
		// A match skips the remaining comparisons and the return.
		c = append(c, jump(unix.BPF_JEQ, v, uint8(len(values)-i), 0))
	}
	return append(c, ret(allow))
}

// isData matches descriptors at or above base, but not -1.
func isData(arg, base uint32) condition {
	return condition{
		loadArg(arg),
		jump(unix.BPF_JGE, 1<<31, 1, 0), // negative, since the comparison is unsigned: allow
		jump(unix.BPF_JGE, base, 1, 0),  // a data descriptor: continue with the rule
		ret(allow),
	}
}

// isDataOrStandard matches descriptors at or above base, and the three standard ones, which a shell
// may have redirected to a data file.
func isDataOrStandard(arg, base uint32) condition {
	return condition{
		loadArg(arg),
		jump(unix.BPF_JGE, base, 2, 0),          // a data descriptor: continue with the rule
		jump(unix.BPF_JGE, firstNonStdFD, 0, 1), // below it, a standard descriptor: likewise
		ret(allow),
	}
}

// ret returns an instruction that ends the filter with an action.
func ret(action uint32) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: action}
}

// The layout of struct seccomp_data, which is the input of the filter, in bytes.
const (
	offsetNumber = 0
	offsetArch   = 4
	offsetArgs   = 16
	argSize      = 8
)

// load returns an instruction that loads 32 bits of struct seccomp_data into the accumulator.
func load(offset uint32) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset}
}

// loadArg loads the lower 32 bits of an argument, assuming little-endian byte order.
func loadArg(i uint32) unix.SockFilter { return load(offsetArgs + argSize*i) }

// jump returns an instruction that skips the number of instructions given by yes if the test holds,
// and by no otherwise.
func jump(test uint16, k uint32, yes, no uint8) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_K | test, K: k, Jt: yes, Jf: no}
}
