//go:build !linux

package spec

import "os/exec"

// withoutRoot returns c unchanged, because only Linux has user namespaces.
func withoutRoot(c *exec.Cmd) *exec.Cmd { return c }
