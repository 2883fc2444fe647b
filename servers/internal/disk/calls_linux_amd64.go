package disk

import "golang.org/x/sys/unix"

// auditArch identifies this architecture's system calls to the filter.
const auditArch = unix.AUDIT_ARCH_X86_64

// legacyRules returns the filter rules for legacy system calls that only this architecture has.
func legacyRules() []rule {
	return []rule{
		{calls: []uint32{
			unix.SYS_CREAT, unix.SYS_RENAME, unix.SYS_UNLINK, unix.SYS_MKDIR, unix.SYS_RMDIR,
			unix.SYS_LINK, unix.SYS_SYMLINK, unix.SYS_DUP2, unix.SYS_OPEN,
		}},
	}
}

// modernize converts a legacy system call to its modern equivalent.
//
// The handlers then need to know only the calls that all architectures have. Only the supervisor's
// copy changes; if the call continues, the kernel executes the original.
func (c *call) modernize() {
	a := c.args
	switch c.nr {
	case unix.SYS_OPEN:
		c.replace(unix.SYS_OPENAT, currentDir, a[0], a[1], a[2])
	case unix.SYS_CREAT:
		c.replace(unix.SYS_OPENAT, currentDir, a[0], unix.O_CREAT|unix.O_WRONLY|unix.O_TRUNC, a[1])
	case unix.SYS_RENAME:
		c.replace(unix.SYS_RENAMEAT2, currentDir, a[0], currentDir, a[1])
	case unix.SYS_UNLINK:
		c.replace(unix.SYS_UNLINKAT, currentDir, a[0])
	case unix.SYS_MKDIR:
		c.replace(unix.SYS_MKDIRAT, currentDir, a[0], a[1])
	case unix.SYS_RMDIR:
		c.replace(unix.SYS_UNLINKAT, currentDir, a[0], unix.AT_REMOVEDIR)
	case unix.SYS_LINK:
		c.replace(unix.SYS_LINKAT, currentDir, a[0], currentDir, a[1])
	case unix.SYS_SYMLINK:
		c.replace(unix.SYS_SYMLINKAT, a[0], currentDir, a[1])
	case unix.SYS_DUP2:
		c.nr = unix.SYS_DUP3
	}
}

// replace changes the number and the arguments of a call. Arguments that are not given become 0.
func (c *call) replace(nr int32, args ...uint64) {
	c.nr = nr
	c.args = [6]uint64{}
	copy(c.args[:], args)
}
