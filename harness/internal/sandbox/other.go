//go:build !linux

package sandbox

import (
	"errors"
	"syscall"
)

var errLinux = errors.New("real processes can only be tried on Linux: use a container or a virtual machine")

type list struct{}

func (*list) temporary(string) (string, error) { return "", errLinux }

func (*list) add(string) error { return errLinux }

func (*list) forget(string) error { return errLinux }

// Child does nothing here.
func Child() {}

// Inside is false here.
func Inside() bool { return false }

// Enter fails here.
func Enter() (cell *Sandbox, code int, err error) { return nil, 1, errLinux }

// Family has no processes here.
type Family struct{}

// Members returns no processes.
func (Family) Members() []int { return nil }

// StartFamily fails here.
func StartFamily(func() (int, error)) (Family, error) { return Family{}, errLinux }

// Signal does nothing here.
func (Family) Signal(syscall.Signal) {}

// End does nothing here.
func (Family) End() {}
