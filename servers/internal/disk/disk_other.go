//go:build !linux || !(amd64 || arm64)

package disk

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"syscall"
	"time"

	"ordeal/simproc"
	"ordeal/world"
)

// Disk is a stub. It is only implemented for Linux on amd64 and arm64.
type Disk struct{}

var errOther = fmt.Errorf("disk fault injection requires Linux on amd64 or arm64: %w", errors.ErrUnsupported)

// New returns an error that wraps errors.ErrUnsupported.
func New(string, bool) (*Disk, error) { return nil, errOther }

// Wrap is unsupported on this platform.
func (*Disk) Wrap(*exec.Cmd) (func() error, error) { return nil, errOther }

// Await returns "" on this platform.
func (*Disk) Await(context.Context, Trap) string { return "" }

// SetErrorTrap does nothing on this platform.
func (*Disk) SetErrorTrap(Trap, syscall.Errno, func(string)) {}

// ReportOutside does nothing on this platform.
func (*Disk) ReportOutside(func(simproc.FileAccess)) {}

// Inject does nothing on this platform.
func (*Disk) Inject(world.DiskFault) {}

// SlowDown does nothing on this platform.
func (*Disk) SlowDown(time.Duration) {}

// TakeAffectedCalls returns 0 on this platform.
func (*Disk) TakeAffectedCalls() uint64 { return 0 }

// SyncsDelayedSince returns the zero time on this platform.
func (*Disk) SyncsDelayedSince() time.Time { return time.Time{} }

// CutPower does nothing on this platform.
func (*Disk) CutPower() {}

// KeepPart does nothing on this platform.
func (*Disk) KeepPart() {}

// Settle is unsupported on this platform.
func (*Disk) Settle() (Loss, error) { return Loss{}, errOther }

// Close does nothing on this platform.
func (*Disk) Close() error { return nil }

// Notes returns nil on this platform.
func (*Disk) Notes() []string { return nil }

// Child does nothing on this platform.
func Child() {}
