//go:build !linux

package sandbox

import (
	"context"
	"errors"
	"os/exec"
	"syscall"
)

var errLinux = errors.New("testing real processes requires Linux: use a container or a virtual machine")

type cleanupList struct{}

func (*cleanupList) mkdirTemp(string) (string, error) { return "", errLinux }

func (*cleanupList) add(string) error { return errLinux }

func (*cleanupList) forget(string) error { return errLinux }

// Supported returns an error on this platform.
func Supported() error { return errLinux }

// ProcPath returns "", which names no file, because this platform has no /proc.
func ProcPath(int, string) string { return "" }

// Child does nothing on this platform.
func Child() {}

// Inside returns false on this platform.
func Inside() bool { return false }

// Enter returns an error on this platform.
func Enter() (box *Sandbox, code int, err error) { return nil, 1, errLinux }

// RunNested returns an error on this platform.
func (*Sandbox) RunNested(context.Context, ...string) (code int, err error) { return 0, errLinux }

// Family is a stub on this platform.
type Family struct{}

// Members returns no processes.
func (Family) Members() []int { return nil }

// StartFamily returns an error on this platform.
func StartFamily(*exec.Cmd, func() error) (Family, error) { return Family{}, errLinux }

// Signal does nothing on this platform.
func (Family) Signal(syscall.Signal) {}

// AwaitStopped does nothing on this platform.
func (Family) AwaitStopped() {}

// End does nothing on this platform.
func (Family) End() {}

// KillWithParent does nothing on this platform.
func KillWithParent(*syscall.SysProcAttr) {}
