package disk

import "golang.org/x/sys/unix"

// auditArch identifies this architecture's system calls to the filter.
const auditArch = unix.AUDIT_ARCH_AARCH64

// This architecture has no legacy system calls.
func legacyRules(uint32) []rule { return nil }
func (c *call) modernize()      {}
