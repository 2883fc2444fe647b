//go:build !linux

package sqldb

import "os/exec"

func withoutRoot(c *exec.Cmd) *exec.Cmd { return c }
