package syscall

// The numbers of the system calls that package syscall lacks, or names differently, on some architecture.
const (
	simFstatat       = SYS_FSTATAT
	simSyncfs        = SYS_SYNCFS
	simRenameat2     = SYS_RENAMEAT2
	simGetrandom     = SYS_GETRANDOM
	simCopyFileRange = 285
	simPreadv2       = 286
	simPwritev2      = 287
	simStatx         = 291 // this and later calls are missing, as in Linux 4.10
)

// simHasLegacyCalls is set if the kernel has the following calls, which newer ones have superseded.
const simHasLegacyCalls = false

// No program uses these numbers. simKernel converts the calls that the overlay itself makes.
const (
	simLegacyAccess = 1<<20 + iota
	simLegacyAlarm
	simLegacyChmod
	simLegacyCreat
	simLegacyDup2
	simLegacyEpollWait
	simLegacyFork
	simLegacyInotifyInit
	simLegacyLink
	simLegacyLstat
	simLegacyMkdir
	simLegacyMknod
	simLegacyOpen
	simLegacyPipe
	simLegacyPoll
	simLegacyReadlink
	simLegacyRename
	simLegacyRmdir
	simLegacySelect
	simLegacyStat
	simLegacySymlink
	simLegacyUnlink
	simLegacyVfork
)

// simSecondResult returns the second result of a system call, which some callers read. It is an argument
// whose register the kernel preserves.
func simSecondResult(a2, a3 uintptr) uintptr { return a2 }

// simMemoryPage is the unit, in bytes, in which the kernel maps and protects memory. It is 4, 16 or 64 KiB,
// depending on the kernel's configuration.
var simMemoryPage = uintptr(Getpagesize())

// simDuplicate makes to a duplicate of another descriptor.
func simDuplicate(from, to int) error { return Dup3(from, to, 0) }
