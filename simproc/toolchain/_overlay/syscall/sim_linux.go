// Package syscall is patched with a small kernel for simulated processes: sockets, pipes, a disk
// that can lose power, and fixed machine properties. All of the program's system calls go through
// simSyscall.
package syscall

import "unsafe"

// simStarted reports whether the process is simulated. Like the other functions without a body, it
// is implemented in the overlay of package runtime.
//
//go:linkname simStarted runtime.simStarted
func simStarted() bool

// simDraw returns the next value of the process's seeded random sequence.
//
//go:linkname simDraw runtime.simDraw
func simDraw() uint64

// simHold disables or re-enables the random delays of goroutines. Calls nest.
//
//go:linkname simHold runtime.simHold
func simHold(bool)

// simNow returns the simulated monotonic time in ns.
//
//go:linkname simNow runtime.simNow
func simNow() int64

// simWallNow returns the simulated wall time in ns, which includes the node's clock offset.
//
//go:linkname simWallNow runtime.simWallNow
func simWallNow() int64

// simSleep blocks the calling goroutine for a simulated duration.
//
//go:linkname simSleep runtime.simSleep
func simSleep(ns int64)

// simFatal ends the process because it used an unsupported feature.
//
//go:linkname simFatal runtime.simFatal
func simFatal(feature string)

// simOn guards all patches of this package, so that the executable also runs normally.
var simOn = simStarted()

// SimIP is the address of the simulated machine.
var SimIP [4]byte

// SimSignal delivers a signal and reports whether the program handles it.
var SimSignal func(int) bool

// simSyscall replaces the kernel. It must not grow the stack while pointer arguments are held as
// uintptr. The functions that it calls receive real pointers, which move with the stack.
//
//go:nosplit
//go:norace
func simSyscall(trap, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2 uintptr, err Errno) {
	simSpend(simCallCost)
	trap, a1, a2, a3, a4, a5 = simNewForm(trap, a1, a2, a3, a4, a5)
	p1, p2, p4 := a1, a2, a4
	switch trap {
	case SYS_READ:
		r1, err = simRead(int(a1), unsafe.Pointer(p2), int(a3))
	case SYS_WRITE:
		r1, err = simWrite(int(a1), unsafe.Pointer(p2), int(a3))
	case SYS_READV, SYS_WRITEV:
		r1, err = simVector(int(a1), unsafe.Pointer(p2), int(a3), trap == SYS_WRITEV)
	case SYS_PREAD64:
		r1, err = simPread(int(a1), unsafe.Pointer(p2), int(a3), int64(a4))
	case SYS_PREADV, simPreadv2:
		r1, err = simPreadVector(trap, int(a1), (*Iovec)(unsafe.Pointer(p2)), int(a3), a4, a6)
	case SYS_PWRITE64:
		r1, err = simPwrite(int(a1), unsafe.Pointer(p2), int(a3), int64(a4))
	case SYS_CLOSE:
		r1, err = simClose(int(a1))
	case SYS_SOCKET, simLegacyPipe, SYS_PIPE2, SYS_SOCKETPAIR, SYS_CONNECT, SYS_BIND, SYS_LISTEN,
		SYS_ACCEPT, SYS_ACCEPT4, SYS_SENDTO, SYS_RECVFROM, SYS_SENDMSG, SYS_RECVMSG, SYS_SHUTDOWN,
		SYS_GETSOCKNAME, SYS_GETPEERNAME, SYS_GETSOCKOPT, SYS_SETSOCKOPT,
		SYS_FCNTL, SYS_DUP, simLegacyDup2, SYS_DUP3:
		return simSocketCall(trap, a1, a2, a3, a4, a5, a6)
	case SYS_OPENAT:
		r1, err = simOpen(int(a1), (*byte)(unsafe.Pointer(p2)), int(a3), a4)
	case SYS_MKDIRAT, SYS_MKNODAT:
		err = simMakeName(trap, int(a1), (*byte)(unsafe.Pointer(p2)), a3, a4)
	case SYS_UNLINKAT:
		err = simUnlink(int(a1), (*byte)(unsafe.Pointer(p2)), a3)
	case simRenameat2:
		err = simRename(int(a1), (*byte)(unsafe.Pointer(p2)), int(a3), (*byte)(unsafe.Pointer(p4)), a5)
	case SYS_LINKAT:
		err = simLink(int(a1), (*byte)(unsafe.Pointer(p2)), int(a3), (*byte)(unsafe.Pointer(p4)), a5)
	case SYS_SYMLINKAT:
		p3 := a3
		err = simSymlink((*byte)(unsafe.Pointer(p1)), int(a2), (*byte)(unsafe.Pointer(p3)))
	case SYS_FSYNC, SYS_FDATASYNC:
		err = simSync(int(a1), trap == SYS_FDATASYNC)
	case SYS_SYNC, simSyncfs:
		err = simSyncAll()
	case SYS_FTRUNCATE:
		r1, err = simTruncate(int(a1), int64(a2))
	case SYS_TRUNCATE:
		r1, err = simTruncatePath((*byte)(unsafe.Pointer(p1)), int64(a2))
	case SYS_FALLOCATE:
		r1, err = simAllocate(int(a1), a2, int64(a3), int64(a4))
	case SYS_FSTAT, simFstatat, SYS_GETDENTS64, SYS_GETCWD, SYS_READLINKAT:
		r1, err = simQueryFile(trap, a1, a2, a3, a4)
	case SYS_MMAP:
		r1, err = simMap(a1, a2, a3, a4, int(a5), int64(a6))
	case SYS_MUNMAP, SYS_MPROTECT:
		r1, err = simChangeMapping(trap, a1, a2, a3)
	case SYS_MREMAP:
		r1, err = simRemap(a1, a2, a3, a4, a5)
	case SYS_MSYNC:
		r1, err = simSyncMapped(a1, a2, a3)
	default:
		return simOther(trap, a1, a2, a3, a4, a5, a6)
	}
	if err != 0 {
		r1 = ^uintptr(0)
	}
	return r1, simSecondResult(a2, a3), err
}

// simQueryFile handles the system calls that describe files, whose real results depend on the machine.
//
//go:nosplit
//go:norace
func simQueryFile(trap, a1, a2, a3, a4 uintptr) (r1 uintptr, err Errno) {
	p1, p2, p3 := a1, a2, a3
	switch trap {
	case SYS_FSTAT:
		if r1, _, err = simKernel(trap, a1, a2, 0, 0, 0, 0); err == 0 {
			simDate((*Stat_t)(unsafe.Pointer(p2)))
		}
	case simFstatat:
		err = simStat(int(a1), (*byte)(unsafe.Pointer(p2)), (*Stat_t)(unsafe.Pointer(p3)), a4)
	case SYS_GETDENTS64:
		r1, err = simReadDirectory(int(a1), (*byte)(unsafe.Pointer(p2)), int(a3))
	case SYS_GETCWD:
		r1, err = simGetwd((*byte)(unsafe.Pointer(p1)), int(a2))
	case SYS_READLINKAT:
		r1, err = simReadLinkAt(int(a1), (*byte)(unsafe.Pointer(p2)), (*byte)(unsafe.Pointer(p3)), int(a4))
	}
	return r1, err
}

// simNewForm converts the legacy file system calls of C to the forms that Go uses. C code
// translated to Go, such as SQLite, makes them too.
//
//go:nosplit
//go:norace
func simNewForm(trap, a1, a2, a3, a4, a5 uintptr) (newTrap, b1, b2, b3, b4, b5 uintptr) {
	at := simCurrentDir
	cwd := uintptr(at)
	switch trap {
	case simLegacyOpen:
		return SYS_OPENAT, cwd, a1, a2, a3, 0
	case simLegacyCreat:
		return SYS_OPENAT, cwd, a1, O_CREAT | O_WRONLY | O_TRUNC, a2, 0
	case simLegacyMkdir:
		return SYS_MKDIRAT, cwd, a1, a2, 0, 0
	case simLegacyUnlink:
		return SYS_UNLINKAT, cwd, a1, 0, 0, 0
	case simLegacyRmdir:
		return SYS_UNLINKAT, cwd, a1, simRemoveDir, 0, 0
	case simLegacyRename:
		return simRenameat2, cwd, a1, cwd, a2, 0
	case SYS_RENAMEAT:
		return simRenameat2, a1, a2, a3, a4, 0
	case simLegacyMknod:
		return SYS_MKNODAT, cwd, a1, a2, a3, 0
	case simLegacyLink:
		return SYS_LINKAT, cwd, a1, cwd, a2, 0
	case simLegacySymlink:
		return SYS_SYMLINKAT, a1, cwd, a2, 0, 0
	case simLegacyStat:
		return simFstatat, cwd, a1, a2, 0, 0
	case simLegacyLstat:
		return simFstatat, cwd, a1, a2, _AT_SYMLINK_NOFOLLOW, 0
	case simLegacyReadlink:
		return SYS_READLINKAT, cwd, a1, a2, a3, 0
	}
	return trap, a1, a2, a3, a4, a5
}

// simKernel makes a real system call. It does not notify the runtime, since no other goroutine
// could run meanwhile.
//
// A pointer must be converted in the argument list of the call, where no other function may be
// called, because the stack can move at any call.
//
//go:uintptrkeepalive
//go:nosplit
//go:norace
func simKernel(trap, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2 uintptr, err Errno) {
	if !simHasLegacyCalls {
		trap, a1, a2, a3, a4, a5 = simWithoutLegacy(trap, a1, a2, a3, a4, a5)
	}
	return RawSyscall6(trap, a1, a2, a3, a4, a5, a6)
}

// simWithoutLegacy converts a legacy call of the overlay for a kernel that lacks it. It extends simNewForm by
// the calls that are not simulated.
//
//go:nosplit
//go:norace
func simWithoutLegacy(trap, a1, a2, a3, a4, a5 uintptr) (newTrap, b1, b2, b3, b4, b5 uintptr) {
	at := simCurrentDir
	cwd := uintptr(at)
	switch trap {
	case simLegacyAccess:
		return SYS_FACCESSAT, cwd, a1, a2, 0, 0
	case simLegacyChmod:
		return SYS_FCHMODAT, cwd, a1, a2, 0, 0
	}
	return simNewForm(trap, a1, a2, a3, a4, a5)
}

// Constants that package syscall lacks.
const (
	simCurrentDir = -100  // AT_FDCWD
	simRemoveDir  = 0x200 // AT_REMOVEDIR
)

// simUmask replaces the umask of the real user.
const simUmask = 0o022

// simRandomDevice is the descriptor kind of /dev/urandom.
const simRandomDevice = -1

// simRandomBytes fills n bytes at p from the seed, and returns n.
func simRandomBytes(p unsafe.Pointer, n int) uintptr {
	for i := range n {
		*(*byte)(unsafe.Add(p, i)) = byte(simDraw() >> 8)
	}
	return uintptr(n)
}

// simOther handles the system calls that query the machine or are unsupported.
//
//go:nosplit
//go:norace
func simOther(trap, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2 uintptr, err Errno) {
	failed := ^uintptr(0)
	if trap >= simStatx {
		return failed, 0, ENOSYS
	}
	switch trap {
	case SYS_SENDFILE, SYS_SPLICE, SYS_TEE, simCopyFileRange:
		return failed, 0, EINVAL // programs fall back to read and write
	case SYS_LSEEK:
		simMoved(int(a1))
	case simLegacyInotifyInit, SYS_INOTIFY_INIT1, SYS_IO_SETUP, SYS_TIMERFD_CREATE:
		return failed, 0, ENOSYS
	case SYS_IOCTL:
		const (
			clone      = 0x40049409 // FICLONE
			cloneRange = 0x4020940d // FICLONERANGE
		)
		if a2 == clone || a2 == cloneRange {
			return failed, 0, EOPNOTSUPP // as on ext4
		}
	case SYS_SYNC_FILE_RANGE:
		return 0, 0, 0 // it guarantees no durability
	case SYS_PWRITEV, simPwritev2, SYS_VMSPLICE:
		simFatal("writing by pwritev or vmsplice")
	case SYS_KILL, SYS_TGKILL, SYS_TKILL:
		if err := simKill(int(a1), int(a2), trap == SYS_KILL); err != 0 {
			return failed, 0, err
		}
		return 0, 0, 0
	case simGetrandom:
		return simRandomBytes(unsafe.Pointer(a1), int(a2)), 0, 0
	case SYS_GETPID, SYS_GETTID:
		return 1, 0, 0
	case SYS_SETITIMER, SYS_TIMER_CREATE, simLegacyAlarm:
		simFatal("a signal from a timer of the kernel")
	case SYS_ADJTIMEX:
		now := simWallNow()
		*(*Timex)(unsafe.Pointer(a1)) = Timex{Time: Timeval{Sec: now / 1e9, Usec: now % 1e9 / 1000}}
		return 0, 0, 0
	case SYS_NANOSLEEP:
		t := (*Timespec)(unsafe.Pointer(a1))
		simSleep(t.Nano())
		return 0, 0, 0
	case SYS_CLOCK_NANOSLEEP:
		const absolute = 1 // TIMER_ABSTIME
		ns := (*Timespec)(unsafe.Pointer(a3)).Nano()
		if a2&absolute != 0 {
			ns -= simClock(a1)
		}
		simSleep(ns)
		return 0, 0, 0
	case simLegacyEpollWait, SYS_EPOLL_PWAIT, simLegacyPoll, SYS_PPOLL, simLegacySelect, SYS_PSELECT6:
		simFatal("waiting for descriptors by epoll, poll or select")
	case simLegacyFork, simLegacyVfork, SYS_CLONE, SYS_EXECVE, SYS_WAIT4, SYS_WAITID:
		simFatal("another process")
	}
	r1, r2, err = simKernel(trap, a1, a2, a3, a4, a5, a6)
	if err == 0 {
		r1 = simDescribeMachine(trap, a1, a2, a3, r1)
	}
	return r1, r2, err
}

// simDescribeMachine replaces the kernel's information about the real machine with fixed values.
// It returns the result of the call, given the kernel's.
//
//go:nosplit
//go:norace
func simDescribeMachine(trap, a1, a2, a3, result uintptr) uintptr {
	switch trap {
	case SYS_STATFS, SYS_FSTATFS:
		s := (*Statfs_t)(unsafe.Pointer(a2))
		const ext4 = 0xef53 // EXT4_SUPER_MAGIC
		s.Type, s.Frsize = ext4, simPage
		// The disk has 100 GiB, of which 80 are free.
		s.Bsize, s.Blocks, s.Bfree, s.Bavail, s.Files, s.Ffree = 4096, 25<<20, 20<<20, 20<<20, 6<<20, 6<<20
	case SYS_SYSINFO:
		s := (*Sysinfo_t)(unsafe.Pointer(a1))
		s.Uptime, s.Loads, s.Totalram, s.Freeram = 1000, [3]uint64{}, 16<<30, 12<<30
		s.Sharedram, s.Bufferram, s.Procs, s.Unit = 0, 0, 10, 1
	case SYS_CLOCK_GETTIME:
		now := simClock(a1)
		*(*Timespec)(unsafe.Pointer(a2)) = Timespec{Sec: now / 1e9, Nsec: now % 1e9}
	case SYS_GETTIMEOFDAY:
		now := simWallNow()
		*(*Timeval)(unsafe.Pointer(a1)) = Timeval{Sec: now / 1e9, Usec: now % 1e9 / 1000}
	case SYS_GETRUSAGE:
		*(*Rusage)(unsafe.Pointer(a2)) = Rusage{Maxrss: 50 << 10}
	case SYS_TIMES:
		*(*Tms)(unsafe.Pointer(a1)) = Tms{}
		return uintptr(simNow()-simBootTime) / 1e7 // in hundredths of a second
	case SYS_SCHED_GETAFFINITY:
		clear(unsafe.Slice((*byte)(unsafe.Pointer(a3)), result))
		*(*byte)(unsafe.Pointer(a3)) = 0b1111 // as many processors as runtime.NumCPU reports
	case SYS_UNAME:
		u := (*Utsname)(unsafe.Pointer(a1))
		n := int(SimIP[3])
		// The host name is "node" and the last byte of the address in three digits, such as
		// node001.
		u.Nodename = [65]int8{'n', 'o', 'd', 'e', int8('0' + n/100), int8('0' + n/10%10), int8('0' + n%10)}
		u.Release, u.Version, u.Domainname = [65]int8{'6', '.', '1', '.', '0'}, [65]int8{'#', '1'}, [65]int8{}
	}
	return result
}

// simBootTime is the Unix time in ns at which the machine appears to have booted: 1000 s before
// the simulation begins.
const simBootTime = 1_799_999_000e9

// simClock returns the time of one of the kernel's clocks.
func simClock(id uintptr) int64 {
	const (
		realtime       = 0 // CLOCK_REALTIME
		realtimeCoarse = 5 // CLOCK_REALTIME_COARSE
	)
	if id == realtime || id == realtimeCoarse {
		return simWallNow()
	}
	return simNow() - simBootTime
}

// simTimeOfDay is the result of gettimeofday, which calls simGetTimeOfDay first.
var simTimeOfDay Timeval

// simGetTimeOfDay is called from the patched assembly of gettimeofday on amd64, which would otherwise
// read the real clock through the vDSO.
//
//go:nosplit
func simGetTimeOfDay() {
	now := simWallNow()
	simTimeOfDay = Timeval{Sec: now / 1e9, Usec: now % 1e9 / 1000}
}

// simKill implements kill without the real kernel, because the process appears to have PID 1. whole
// is set for kill, and unset for the calls that signal one thread.
func simKill(pid, signal int, whole bool) Errno {
	if pid != 1 && pid != 0 && whole {
		return ESRCH
	}
	if signal != 0 {
		simSignal(signal)
	}
	return 0
}

// simSignal delivers a signal asynchronously. If the program does not handle it, the process exits
// with 128 plus the signal's number, as a shell would report it.
func simSignal(signal int) {
	go func() {
		if SimSignal == nil || !SimSignal(signal) {
			simEnd()
			Exit(128 + signal)
		}
	}()
}

// simItoa formats a number that is not negative. A patched package cannot add imports such as
// strconv, because the program may not contain them.
func simItoa(n int) string {
	if n < 10 {
		return string(rune('0' + n))
	}
	return simItoa(n/10) + string(rune('0'+n%10))
}
