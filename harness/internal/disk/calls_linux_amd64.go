package disk

import "golang.org/x/sys/unix"

// auditArch identifies this architecture's system calls to the filter.
const auditArch = unix.AUDIT_ARCH_X86_64

// legacyRules returns the filter rules for legacy system calls that only this architecture has.
func legacyRules(base uint32) []rule {
	return []rule{
		{calls: []uint32{unix.SYS_OPEN}, when: []condition{hasBit(1, modifyingOpenFlags)}, then: notify},
		{
			calls: []uint32{
				unix.SYS_CREAT, unix.SYS_RENAME, unix.SYS_UNLINK, unix.SYS_MKDIR, unix.SYS_RMDIR,
				unix.SYS_LINK, unix.SYS_SYMLINK,
			},
			then: notify,
		},
		{calls: []uint32{unix.SYS_DUP2}, when: []condition{isData(0, base)}, then: notify},
	}
}

// modernize converts a legacy system call to its modern equivalent.
//
// The handlers then need to know only the calls that all architectures have. Only the supervisor's
// copy changes; if the call continues, the kernel executes the original.
func (c *call) modernize() {
	const here = unix.AT_FDCWD & (1<<64 - 1)
	a := c.args
	switch c.nr {
	case unix.SYS_OPEN:
		c.nr, c.args = unix.SYS_OPENAT, [6]uint64{here, a[0], a[1], a[2]}
	case unix.SYS_CREAT:
		c.nr, c.args = unix.SYS_OPENAT, [6]uint64{here, a[0], unix.O_CREAT | unix.O_WRONLY | unix.O_TRUNC, a[1]}
	case unix.SYS_RENAME:
		c.nr, c.args = unix.SYS_RENAMEAT2, [6]uint64{here, a[0], here, a[1]}
	case unix.SYS_UNLINK:
		c.nr, c.args = unix.SYS_UNLINKAT, [6]uint64{here, a[0]}
	case unix.SYS_MKDIR:
		c.nr, c.args = unix.SYS_MKDIRAT, [6]uint64{here, a[0], a[1]}
	case unix.SYS_RMDIR:
		c.nr, c.args = unix.SYS_UNLINKAT, [6]uint64{here, a[0], unix.AT_REMOVEDIR}
	case unix.SYS_LINK:
		c.nr, c.args = unix.SYS_LINKAT, [6]uint64{here, a[0], here, a[1]}
	case unix.SYS_SYMLINK:
		c.nr, c.args = unix.SYS_SYMLINKAT, [6]uint64{a[0], here, a[1]}
	case unix.SYS_DUP2:
		c.nr = unix.SYS_DUP3
	}
}
