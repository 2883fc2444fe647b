package sqldb

import (
	"os"
	"os/exec"
	"syscall"
)

// withoutRoot lets a program that refuses root take itself for another user, in a user namespace. Its files stay root's, so
// it can reach the node's folder wherever that is.
func withoutRoot(c *exec.Cmd) *exec.Cmd {
	if os.Geteuid() == 0 {
		const nobody = 65534
		c.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags:  syscall.CLONE_NEWUSER,
			UidMappings: []syscall.SysProcIDMap{{ContainerID: nobody, Size: 1}},
			GidMappings: []syscall.SysProcIDMap{{ContainerID: nobody, HostID: os.Getegid(), Size: 1}},
		}
	}
	return c
}
