package disk

import "golang.org/x/sys/unix"

// auditArch identifies this architecture's system calls to the filter.
const auditArch = unix.AUDIT_ARCH_AARCH64

// legacyRules returns nil, because this architecture has no legacy system calls.
func legacyRules() []rule { return nil }

// modernize does nothing on this architecture.
func (c *call) modernize() {}
