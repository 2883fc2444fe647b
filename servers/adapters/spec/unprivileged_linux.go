package spec

import (
	"os"
	"os/exec"
	"syscall"
)

// withoutRoot runs a program that refuses to run as root under another UID in a user namespace. Its
// files are still owned by root, so it can access the node's directory in any location.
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
