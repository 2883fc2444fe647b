package syscall

// The numbers of the system calls that package syscall lacks, or names differently, on some architecture.
const (
	simFstatat       = SYS_NEWFSTATAT
	simSyncfs        = 306
	simRenameat2     = 316
	simGetrandom     = 318
	simCopyFileRange = 326
	simPreadv2       = 327
	simPwritev2      = 328
	simStatx         = 332 // this and later calls are missing, as in Linux 4.10
)

// simHasLegacyCalls is set if the kernel has the following calls, which newer ones have superseded.
const simHasLegacyCalls = true

const (
	simLegacyAccess      = SYS_ACCESS
	simLegacyAlarm       = SYS_ALARM
	simLegacyChmod       = SYS_CHMOD
	simLegacyCreat       = SYS_CREAT
	simLegacyDup2        = SYS_DUP2
	simLegacyEpollWait   = SYS_EPOLL_WAIT
	simLegacyFork        = SYS_FORK
	simLegacyInotifyInit = SYS_INOTIFY_INIT
	simLegacyLink        = SYS_LINK
	simLegacyLstat       = SYS_LSTAT
	simLegacyMkdir       = SYS_MKDIR
	simLegacyMknod       = SYS_MKNOD
	simLegacyOpen        = SYS_OPEN
	simLegacyPipe        = SYS_PIPE
	simLegacyPoll        = SYS_POLL
	simLegacyReadlink    = SYS_READLINK
	simLegacyRename      = SYS_RENAME
	simLegacyRmdir       = SYS_RMDIR
	simLegacySelect      = SYS_SELECT
	simLegacyStat        = SYS_STAT
	simLegacySymlink     = SYS_SYMLINK
	simLegacyUnlink      = SYS_UNLINK
	simLegacyVfork       = SYS_VFORK
)

// simSecondResult returns the second result of a system call, which some callers read. It is an argument
// whose register the kernel preserves.
func simSecondResult(a2, a3 uintptr) uintptr { return a3 }

// simMemoryPage is the unit, in bytes, in which the kernel maps and protects memory.
const simMemoryPage = 4096

// simDuplicate makes to a duplicate of another descriptor.
func simDuplicate(from, to int) error { return Dup2(from, to) }
