//go:build !linux || !amd64

package clock

import (
	"errors"
	"fmt"
	"os/exec"
	"time"
)

// Wall is a stub. It is only implemented for Linux on amd64.
type Wall struct{}

// Start starts the command without an adjustable clock and returns an error that wraps
// errors.ErrUnsupported.
func Start(c *exec.Cmd, _ int) (*Wall, error) {
	if err := c.Start(); err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("clock faults require Linux on amd64: %w", errors.ErrUnsupported)
}

// Set is unsupported on this platform.
func (*Wall) Set(time.Duration, ...int) error { return errors.ErrUnsupported }

// AwaitUntraced does nothing on this platform.
func (*Wall) AwaitUntraced() {}

// Close does nothing on this platform.
func (*Wall) Close() error { return nil }
